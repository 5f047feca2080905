//! Compares the application credentials of two clusters. The results contain names, never values.

use std::collections::BTreeMap;

use api::{MySQLCluster, MySQLUser};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use manifests::names::app_secret;
use manifests::user::{PASSWORD_KEY, password_secret_name};
use wire::layout::TLS_CA;

use super::checks::Findings;
use super::site::{Pair, Site};
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::objects::StepError;

pub(super) async fn compare(
    sites: &Pair<Site>,
    to: &MySQLCluster,
    findings: &mut Findings,
) -> Result<(), StepError> {
    if let Err(error) = compare_app_secrets(sites, to, findings).await {
        findings.warn_unknown("The application Secrets were not compared", error)?;
    }
    if let Err(error) = compare_users(sites, findings).await {
        findings.warn_unknown("The MySQLUsers were not compared", error)?;
    }
    Ok(())
}

pub(super) async fn read_secret(
    site: &Site,
    name: &str,
) -> Result<BTreeMap<String, ByteString>, StepError> {
    let read = site.objects.get::<Secret>(name).await;
    let missing =
        || PluginError::not_found(format!("Secret {name} of {} does not exist", site.label));
    let secret = read
        .map_err(|it| it.about(&site.label))?
        .ok_or_else(missing)?;
    Ok(secret.data.unwrap_or_default())
}

async fn compare_app_secrets(
    sites: &Pair<Site>,
    to: &MySQLCluster,
    findings: &mut Findings,
) -> Result<(), StepError> {
    let (name, label) = (app_secret(&sites.to.name), &sites.to.label);
    let old = read_secret(&sites.from, &app_secret(&sites.from.name)).await?;
    let new = read_secret(&sites.to, &name).await?;
    let mut keys = vec!["user", "password", "database"];
    // A cluster without an application account does not apply its Secret at the promotion.
    keys.retain(|key| to.spec.has_app_account() && old.get(*key) != new.get(*key));
    findings.has_other_login = keys.iter().any(|key| *key != "database");
    if !keys.is_empty() {
        let keys = keys.join(", ");
        findings
            .warnings
            .push(format!("Secret {name} of {label} differs in: {keys}."));
    }
    if old.get(TLS_CA) != new.get(TLS_CA) {
        findings.notes.push(format!(
            "The clusters have different CAs. Clients that verify the server must also trust \
             {TLS_CA} from Secret {name} of {label}."
        ));
    }
    Ok(())
}

async fn compare_users(sites: &Pair<Site>, findings: &mut Findings) -> Result<(), StepError> {
    let label = &sites.to.label;
    let counterparts = list_users(&sites.to).await?;
    for user in list_users(&sites.from).await? {
        let subject = format!("MySQLUser {} (account {})", user.name_any(), user.spec.name);
        let Some(other) = counterparts
            .iter()
            .find(|it| it.spec.name == user.spec.name)
        else {
            findings
                .warnings
                .push(format!("{subject} is missing for {label}."));
            continue;
        };
        match (
            read_password(&sites.from, &user).await,
            read_password(&sites.to, other).await,
        ) {
            (Ok(Some(old)), Ok(Some(new))) if old == new => {}
            (Ok(old), Ok(_)) => {
                findings.has_other_login |= old.is_some();
                findings
                    .warnings
                    .push(format!("{subject} has another password for {label}."));
            }
            (Err(error), _) | (_, Err(error)) => {
                findings.warn_unknown(&format!("{subject} was not compared"), error)?;
            }
        }
    }
    Ok(())
}

async fn list_users(site: &Site) -> Result<Vec<MySQLUser>, StepError> {
    let listed = site.objects.list::<MySQLUser>("").await;
    let mut users = listed.map_err(|it| it.about(&site.label))?;
    users.retain(|it| it.spec.cluster == site.name);
    Ok(users)
}

/// The password that the operator applies, or `None` if there is none yet. A standby's connection
/// Secrets can be missing or outdated.
async fn read_password(site: &Site, user: &MySQLUser) -> Result<Option<String>, StepError> {
    let supplied = user.spec.password.secret_key_ref.as_ref();
    let (name, key) = match supplied {
        Some(reference) => (reference.name.clone(), reference.key.as_str()),
        None => (password_secret_name(&user.name_any()), PASSWORD_KEY),
    };
    let data = match read_secret(site, &name).await {
        Err(StepError::Final(error))
            if supplied.is_none() && error.exit_status() == ExitStatus::NotFound =>
        {
            return Ok(None);
        }
        result => result?,
    };
    let text = data.get(key).map(|it| String::from_utf8_lossy(&it.0));
    Ok(text.map(|it| it.trim_end_matches(['\r', '\n']).to_owned()))
}
