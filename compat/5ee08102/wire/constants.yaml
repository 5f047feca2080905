{compare-exit-incomplete: 8, proxy-forecast-path: /forecast}
