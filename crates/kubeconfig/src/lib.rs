//! Loads a kubeconfig context with kubectl's proxy rules. `kube` by itself compares `NO_PROXY`
//! with the address of the proxy instead of the API server, and proxies loopback addresses.

use http::Uri;
use hyper_util::client::proxy::matcher::Matcher;
use kube::Config;
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};

/// The client configuration for `context`, or for the file's current context.
pub async fn load(file: Kubeconfig, context: Option<&str>) -> Result<Config, KubeconfigError> {
    let configured = configured_proxy(&file, context);
    let options = KubeConfigOptions {
        context: context.map(str::to_owned),
        ..KubeConfigOptions::default()
    };
    let mut config = Config::from_custom_kubeconfig(file, &options).await?;
    let proxy = configured.or_else(|| {
        let no_proxy = variable("NO_PROXY").unwrap_or_default();
        variable("HTTPS_PROXY").filter(|_| !is_exempt(&config.cluster_url, &no_proxy))
    });
    config.proxy_url = proxy.as_deref().map(parse_proxy).transpose()?;
    Ok(config)
}

fn configured_proxy(file: &Kubeconfig, context: Option<&str>) -> Option<String> {
    let name = context.or(file.current_context.as_deref())?;
    let context = file.contexts.iter().find(|it| it.name == name)?;
    let name = &context.context.as_ref()?.cluster;
    let cluster = file.clusters.iter().find(|it| it.name == *name)?;
    let proxy = cluster.cluster.as_ref()?.proxy_url.clone();
    proxy.filter(|proxy| !proxy.is_empty())
}

fn variable(name: &str) -> Option<String> {
    let read = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    read(name).or_else(|| read(&name.to_lowercase()))
}

/// Whether `HTTPS_PROXY` does not apply to the server.
fn is_exempt(server: &Uri, no_proxy: &str) -> bool {
    // `Matcher` knows neither ports nor `*.domain`, and its `*` matches no IP address.
    let port = format!(":{}", server.port_u16().unwrap_or(443));
    let entries = no_proxy.split(',').map(|entry| match entry.trim() {
        "*" => "*,0.0.0.0/0,::/0",
        entry => entry.trim_start_matches('*').trim_end_matches(&port),
    });
    let entries: Vec<_> = entries.chain(["localhost,127.0.0.0/8,::1"]).collect();
    let matcher = Matcher::builder().https("any").no(entries.join(","));
    matcher.build().intercept(server).is_none()
}

fn parse_proxy(text: &str) -> Result<Uri, KubeconfigError> {
    let url = match text.split_once("://") {
        None => format!("http://{text}"),
        // With either scheme, the proxy resolves the server's name.
        Some(("socks5h", address)) => format!("socks5://{address}"),
        Some(_) => text.to_owned(),
    };
    url.parse().map_err(KubeconfigError::ParseProxyUrl)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_proxy_is_compared_with_the_api_server() {
        for (server, no_proxy, expected) in [
            ("api.example", "", false),
            ("127.0.0.1:6443", "", true),
            ("[::1]:6443", "", true),
            ("localhost", "", true),
            ("api.example", "other, example", true),
            ("api.example", ".example", true),
            ("api.example", "*.example", true),
            ("api.example", "pi.example", false),
            ("api.example:6443", "api.example:6443", true),
            ("api.example:6443", "api.example:443", false),
            ("192.0.2.1", "192.0.2.0/24", true),
            ("192.0.2.1", "*", true),
        ] {
            let actual = is_exempt(&format!("https://{server}").parse().unwrap(), no_proxy);
            assert_eq!(actual, expected, "{server} with NO_PROXY={no_proxy}");
        }
    }

    #[test]
    fn accepts_the_proxy_spellings_of_kubectl() {
        assert_eq!(
            parse_proxy("proxy.example:3128").unwrap(),
            "http://proxy.example:3128"
        );
        assert_eq!(
            parse_proxy("socks5h://proxy.example:1080").unwrap(),
            "socks5://proxy.example:1080"
        );
    }
}
