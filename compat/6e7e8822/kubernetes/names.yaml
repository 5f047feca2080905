{secret-proxy-tls: shop-proxy-tls}
