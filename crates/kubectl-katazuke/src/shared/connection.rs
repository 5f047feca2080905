//! Connects to the API server, and describes failures without revealing credentials.

use std::error::Error;
use std::path::Path;

use kube::client::{AuthError, RustlsTlsError};
use kube::config::KubeconfigError;
use kube::{Client, Config};

use crate::shared::error::PluginError;
use crate::shared::text::printable;

/// Returns the client and the context's default namespace.
pub(crate) fn connect(
    path: Option<&Path>,
    context: Option<&str>,
) -> Result<(Client, String), PluginError> {
    let config = load_config(path, context)?;
    // `kube` would ignore the credentials.
    if let Some(proxy) = &config.proxy_url
        && proxy.scheme_str() == Some("socks5")
        && proxy.to_string().contains('@')
    {
        return Err(PluginError::failed(
            "SOCKS5 passwords are not supported. Use an HTTP proxy, or one without a password.",
        ));
    }
    let namespace = config.default_namespace.clone();
    let client = Client::try_from(config).map_err(|error| {
        let invalid = || format!("invalid kubeconfig: {}", describe_failure(&error));
        PluginError::failed(credential_failure(&error).unwrap_or_else(invalid))
    })?;
    Ok((client, namespace))
}

fn load_config(path: Option<&Path>, context: Option<&str>) -> Result<Config, PluginError> {
    let file = kubeconfig::read(path).map_err(|error| PluginError::failed(error.to_string()))?;
    let failed = |error: &(dyn Error + 'static)| {
        PluginError::failed(format!(
            "failed to load kubeconfig: {}",
            describe_failure(error)
        ))
    };
    let is_in_pod = std::env::var_os("KUBERNETES_SERVICE_HOST").is_some();
    if context.is_some() || file.current_context.is_some() {
        kubeconfig::load(&file, context).map_err(|error| {
            if let KubeconfigError::LoadContext(name) = &error {
                PluginError::failed(format!("the kubeconfig has no context {name:?}"))
            } else {
                failed(&error)
            }
        })
    } else if is_in_pod && path.is_none() {
        Config::incluster().map_err(|error| failed(&error))
    } else {
        let paths = kubeconfig::paths(path);
        let paths: Vec<_> = paths.iter().map(|it| it.to_string_lossy()).collect();
        Err(PluginError::failed(format!(
            "no kubeconfig context is selected in {}. Check that the file exists, and pass \
             --context or --kubeconfig.",
            paths.join(", ")
        )))
    }
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&cause| cause.source())
}

/// Explains why the kubeconfig's credentials are unavailable, if that is the cause. The messages of
/// `kube` quote the arguments, environment and output of a credential plugin.
pub(crate) fn credential_failure(error: &(dyn Error + 'static)) -> Option<String> {
    if let Some(kube::Error::RustlsTls(error)) = error.downcast_ref() {
        return certificate_failure(error).map(|it| format!("the kubeconfig's {it}"));
    }
    let error = causes(error).find_map(<dyn Error>::downcast_ref::<AuthError>)?;
    let problem = if let AuthError::AuthExecRun { out, .. } = error {
        // An interactive credential plugin has written its own message to the terminal.
        let stderr = printable(String::from_utf8_lossy(&out.stderr).trim());
        let separator = if stderr.is_empty() { "" } else { ": " };
        format!(
            "failed ({}){separator}{}. Log in again, and repeat the command.",
            out.status,
            stderr.trim_end_matches('.')
        )
    } else if let AuthError::AuthExecStart(error) = error {
        format!("cannot be started: {error}. Install the program that exec.command names.")
    } else if let AuthError::AuthExecParse(_) = error {
        "printed no valid ExecCredential. Check the user's exec settings.".to_owned()
    } else {
        return Some(format!("failed to load the credentials: {error}"));
    };
    Some(format!("the kubeconfig's credential plugin {problem}"))
}

fn certificate_failure(error: &RustlsTlsError) -> Option<&'static str> {
    if let RustlsTlsError::InvalidIdentityPem(_) = error {
        // The original message can quote the key.
        return Some("client certificate or key is not valid PEM.");
    }
    // rustls has no error variant for this.
    let is_version_1 = matches!(error, RustlsTlsError::InvalidPrivateKey(cause)
        if cause.to_string().contains("UnsupportedCertVersion"));
    is_version_1.then_some(
        "client certificate has X.509 version 1, which is not supported. Use a version 3 \
         certificate or a token.",
    )
}

/// The HTTP client reports DNS, TCP and TLS failures alike as "client error (Connect)", so this adds
/// the root cause.
pub(crate) fn describe_failure(error: &(dyn Error + 'static)) -> String {
    if let Some(message) = credential_failure(error) {
        return message;
    }
    // The message of `kube` has the proxy's password.
    if let Some(kube::Error::ProxyProtocolUnsupported { .. }) = error.downcast_ref() {
        return "the proxy URL must start with http://, https:// or socks5://".to_owned();
    }
    // The error types of the proxy connectors are private.
    let is_proxy =
        |text: String| text.starts_with("tunnel error") || text.starts_with("SOCKS error");
    let message = if causes(error).map(ToString::to_string).any(is_proxy) {
        "the connection through the proxy failed".to_owned()
    } else {
        error.to_string()
    };
    match causes(error).last().map(ToString::to_string) {
        Some(cause) if !message.contains(&cause) => format!("{message}: {cause}"),
        Some(_) | None => message,
    }
}
