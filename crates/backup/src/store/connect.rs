//! Builds the client for a store URL. object_store would query the node's instance metadata when it
//! has no credentials, so every path here either supplies them or fails.

use std::{fs, io, sync::Arc, time::Duration};

use object_store::{
    BackoffConfig, Certificate, ClientOptions, ObjectStore, RetryConfig,
    aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum},
    azure::{AzureConfigKey, MicrosoftAzureBuilder},
    gcp::GoogleCloudStorageBuilder,
    local::LocalFileSystem,
    path::Path,
};

use crate::{
    BackupError,
    cli::{Encryption, StoreOptions},
};

/// Looks up an environment variable.
type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Returns the client and the prefix within its bucket. Sends no request.
pub(super) fn connect(
    options: &StoreOptions,
    environment: Environment<'_>,
) -> Result<(Arc<dyn ObjectStore>, Path), BackupError> {
    let invalid = || {
        BackupError::InvalidOption(format!(
            "the store URL {:?} is invalid. Use s3://, gs:// or az:// with a bucket and an \
             optional prefix, or file:// with an absolute path",
            options.url
        ))
    };
    let (scheme, rest) = options.url.split_once("://").ok_or_else(invalid)?;
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let prefix = Path::parse(prefix).map_err(|_| invalid())?;
    if options.encryption.is_some() && scheme != "s3" {
        let message = "server-side encryption options apply only to s3:// stores";
        return Err(BackupError::InvalidOption(message.to_owned()));
    }
    let client: Arc<dyn ObjectStore> = match (scheme, bucket.is_empty()) {
        ("file", true) => {
            let files = LocalFileSystem::new().with_fsync(true);
            Arc::new(files)
        }
        ("s3", false) => {
            let builder = s3(options, environment)?.with_bucket_name(bucket);
            Arc::new(builder.build().map_err(rejected)?)
        }
        ("az", false) => {
            let builder = azure(options, environment)?.with_container_name(bucket);
            Arc::new(builder.build().map_err(rejected)?)
        }
        ("gs", false) => {
            let builder = google(options)?.with_bucket_name(bucket);
            Arc::new(builder.build().map_err(rejected)?)
        }
        _ => return Err(invalid()),
    };
    Ok((client, prefix))
}

fn s3(
    options: &StoreOptions,
    environment: Environment<'_>,
) -> Result<AmazonS3Builder, BackupError> {
    let mut builder = AmazonS3Builder::new()
        .with_client_options(client_options(options)?)
        .with_retry(retry_config());
    if options.workload_identity {
        let identities = [
            ["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"],
            [
                "AWS_CONTAINER_CREDENTIALS_FULL_URI",
                "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
            ],
        ];
        let is_set = |names: &&[&str; 2]| names.iter().all(|name| environment(name).is_some());
        let names = identities.iter().find(is_set);
        for name in names.ok_or_else(|| no_identity("AWS_WEB_IDENTITY_TOKEN_FILE"))? {
            let key = name.to_lowercase().parse().map_err(rejected)?;
            builder = builder.with_config(key, environment(name).unwrap_or_default());
        }
    } else {
        builder = builder
            .with_access_key_id(required_secret(options, "AWS_ACCESS_KEY_ID")?)
            .with_secret_access_key(required_secret(options, "AWS_SECRET_ACCESS_KEY")?);
        if let Some(token) = secret(options, "AWS_SESSION_TOKEN")? {
            builder = builder.with_token(token);
        }
    }
    if let Some(region) = options.region.clone().or_else(|| environment("AWS_REGION")) {
        builder = builder.with_region(region);
    }
    builder = match &options.endpoint {
        Some(endpoint) => builder.with_endpoint(endpoint),
        // Amazon S3 requires a checksum header in buckets with Object Lock.
        None => builder.with_checksum_algorithm(Checksum::SHA256),
    };
    let encryption: AmazonS3ConfigKey = "aws_server_side_encryption".parse().map_err(rejected)?;
    Ok(match (options.encryption, &options.kms_key_id) {
        (None, _) => builder,
        (Some(Encryption::Aes256), _) => builder.with_config(encryption, "AES256"),
        (Some(Encryption::Kms), None) => builder.with_config(encryption, "aws:kms"),
        (Some(Encryption::Kms), Some(key)) => builder.with_sse_kms_encryption(key),
    })
}

fn azure(
    options: &StoreOptions,
    environment: Environment<'_>,
) -> Result<MicrosoftAzureBuilder, BackupError> {
    // With an endpoint, the account name matters only for signing with an account key.
    let account = match (&options.endpoint, options.workload_identity) {
        (Some(_), true) => "unused".to_owned(),
        _ => required_secret(options, "AZURE_STORAGE_ACCOUNT_NAME")?,
    };
    let mut builder = MicrosoftAzureBuilder::new()
        .with_client_options(client_options(options)?)
        .with_retry(retry_config())
        .with_account(account);
    if let Some(endpoint) = &options.endpoint {
        builder = builder.with_endpoint(endpoint.clone());
    }
    if options.workload_identity {
        let variable = |name| environment(name).ok_or_else(|| no_identity(name));
        if let Some(host) = environment("AZURE_AUTHORITY_HOST") {
            builder = builder.with_authority_host(host);
        }
        return Ok(builder
            .with_credential_type("workload_identity")
            .with_federated_token_file(variable("AZURE_FEDERATED_TOKEN_FILE")?)
            .with_client_id(variable("AZURE_CLIENT_ID")?)
            .with_tenant_id(variable("AZURE_TENANT_ID")?));
    }
    Ok(match secret(options, "AZURE_STORAGE_SAS_KEY")? {
        Some(token) => builder
            .with_credential_type("sas_token")
            .with_config(AzureConfigKey::SasKey, token),
        None => builder
            .with_credential_type("access_key")
            .with_access_key(required_secret(options, "AZURE_STORAGE_ACCOUNT_KEY")?),
    })
}

fn google(options: &StoreOptions) -> Result<GoogleCloudStorageBuilder, BackupError> {
    let mut builder = GoogleCloudStorageBuilder::new()
        .with_client_options(client_options(options)?)
        .with_retry(retry_config());
    if let Some(endpoint) = &options.endpoint {
        builder = builder.with_base_url(endpoint);
    }
    // GKE provides a workload identity through the Pod's metadata server.
    if options.workload_identity {
        return Ok(builder);
    }
    Ok(builder.with_service_account_key(required_secret(options, "GOOGLE_SERVICE_ACCOUNT_KEY")?))
}

fn client_options(options: &StoreOptions) -> Result<ClientOptions, BackupError> {
    let endpoint = options.endpoint.as_deref().unwrap_or("https://");
    if !endpoint.starts_with("https://") && !endpoint.starts_with("http://") {
        return Err(BackupError::InvalidOption(format!(
            "the store endpoint {endpoint:?} must begin with https:// or http://"
        )));
    }
    let public = webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter();
    let public = public.map(|certificate| Certificate::from_der(certificate));
    let mut roots = public.collect::<Result<Vec<_>, _>>().map_err(rejected)?;
    if let Some(pem) = secret(options, "ca.crt")? {
        roots.extend(Certificate::from_pem_bundle(pem.as_bytes()).map_err(rejected)?);
    }
    let client = ClientOptions::new()
        .with_allow_http(endpoint.starts_with("http://"))
        .with_no_system_certificates(true)
        .with_timeout(Duration::from_mins(1));
    Ok(roots
        .into_iter()
        .fold(client, ClientOptions::with_root_certificate))
}

fn retry_config() -> RetryConfig {
    RetryConfig {
        backoff: BackoffConfig {
            max_backoff: Duration::from_secs(5),
            ..BackoffConfig::default()
        },
        max_retries: 10,
        retry_timeout: Duration::from_secs(90),
    }
}

/// Reads one key of the mounted Secret. Secrets made with `echo` end in a line break.
fn secret(options: &StoreOptions, key: &str) -> Result<Option<String>, BackupError> {
    let Some(directory) = &options.secret_dir else {
        return Ok(None);
    };
    let path = directory.join(key);
    match fs::read_to_string(&path) {
        Ok(text) => {
            let text = text.trim_start_matches('\u{feff}').trim();
            Ok((!text.is_empty()).then(|| text.to_owned()))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(BackupError::file("read", &path)(error)),
    }
}

fn required_secret(options: &StoreOptions, key: &str) -> Result<String, BackupError> {
    secret(options, key)?.ok_or_else(|| {
        BackupError::Credentials(format!("the Secret for {} has no key {key}", options.url))
    })
}

fn no_identity(variable: &str) -> BackupError {
    BackupError::Credentials(format!(
        "the Pod has no workload identity: the platform did not set {variable}"
    ))
}

#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
fn rejected(error: object_store::Error) -> BackupError {
    BackupError::Credentials(format!("the store's settings are invalid: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::tests::store_options;

    fn refusal(arguments: &[&str]) -> String {
        crate::install_crypto_provider();
        let result = connect(&store_options(arguments), &|_| None);
        result.map(drop).unwrap_err().to_string()
    }

    #[test]
    fn no_client_is_built_without_keys_or_an_identity() {
        for (url, key) in [
            ("s3://b/p", "AWS_ACCESS_KEY_ID"),
            ("gs://b", "GOOGLE_SERVICE_ACCOUNT_KEY"),
            ("az://b/p/", "AZURE_STORAGE_ACCOUNT_NAME"),
        ] {
            let expected = format!("the Secret for {url} has no key {key}");
            assert_eq!(refusal(&["--store-url", url]), expected);
        }
        for url in ["s3://b", "az://b"] {
            let endpoint = "--store-endpoint=http://127.0.0.1:1";
            let message = refusal(&["--store-url", url, "--workload-identity", endpoint]);
            assert!(message.contains("has no workload identity"), "{message}");
        }
    }

    #[test]
    fn malformed_urls_are_refused() {
        for url in ["bucket", "s3://", "ftp://b", "file://x", "s3://b/../x"] {
            assert!(refusal(&["--store-url", url]).contains("is invalid"));
        }
        let message = refusal(&["--store-url=s3://b", "--store-endpoint=minio:9000"]);
        assert!(message.contains("must begin with https://"));
    }
}
