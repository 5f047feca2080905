//! Scripts that run the programs of a MySQL root file system or conda environment on the host.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
};

/// The OS user that runs mysqld.
#[derive(Clone, Copy)]
pub enum User {
    Root,
    Other,
}

/// Returns a world-readable path to the MySQL root file system, hard-linking or copying it if it is
/// in a private directory.
fn world_readable_root(root: &Path, beside: &Path) -> PathBuf {
    let is_open = |path: &Path| {
        let mode = fs::metadata(path).unwrap().permissions().mode();
        mode & 0o001 != 0
    };
    if root.ancestors().all(is_open) {
        return root.to_owned();
    }
    let linked = beside.join("mysql");
    if linked.exists() {
        return linked;
    }
    for how in ["-al", "-a"] {
        // Links need the same file system; a copy does not.
        let copied = Command::new("cp").arg(how).arg(root).arg(&linked).output();
        if copied.unwrap().status.success() {
            return linked;
        }
        fs::remove_dir_all(&linked).unwrap();
    }
    panic!("{} was not copied to {}", root.display(), linked.display());
}

/// Writes a script that runs mysqld from its root file system and creates the test accounts.
pub fn write_mysqld_wrapper(directory: &Path, user: User) -> PathBuf {
    write_mysqld_wrapper_for("KATAZUKE_MYSQL_ROOT", directory, user)
}

/// The same, for the root file system that the environment variable names.
pub fn write_mysqld_wrapper_for(variable: &str, directory: &Path, user: User) -> PathBuf {
    let root = std::env::var(variable).unwrap_or_else(|_| {
        panic!("{variable} must name a root file system or conda environment with mysqld in it; `cargo xtask test --full --tier mysqld` sets it")
    });
    let root = Path::new(&root);
    let is_conda = root.join("conda-meta").exists();
    let server = if is_conda {
        "bin/mysqld"
    } else {
        "usr/sbin/mysqld"
    };
    assert!(
        root.join(server).exists(),
        "no {server} in {}",
        root.display()
    );
    let root = match user {
        User::Root => root.to_owned(),
        User::Other => world_readable_root(root, directory.parent().unwrap()),
    };
    let program = directory.join("mysqld");
    let root = root.display();
    // Test accounts with privileges that Katazuke's accounts lack. MySQL 8.4 logs a syntax error
    // if a line of the init file has several statements.
    let auditor = "CREATE USER IF NOT EXISTS auditor@localhost IDENTIFIED BY 'auditor';\n\
                   GRANT SELECT ON *.* TO auditor@localhost;\n\
                   CREATE USER IF NOT EXISTS hand@localhost IDENTIFIED BY 'hand';\n\
                   GRANT ALL ON *.* TO hand@localhost WITH GRANT OPTION;";
    // A conda environment uses the host's loader and time zone files.
    let (loader, prefix, plugins, zoneinfo_root) = if is_conda {
        (String::new(), root.to_string(), "lib/plugin", String::new())
    } else {
        let loader = format!(
            "{root}/lib64/ld-linux-x86-64.so.2 --library-path \
             {root}/usr/lib/x86_64-linux-gnu:{root}/usr/lib/mysql/private "
        );
        (
            loader,
            format!("{root}/usr"),
            "lib/mysql/plugin",
            root.to_string(),
        )
    };
    let script = format!(
        "#!/bin/sh\nfor word in \"$@\"; do case $word in \
         --init-file=*) echo \"{auditor}\" >>\"${{word#--init-file=}}\";; esac; done\n\
         exec {loader}{root}/{server} \"$@\" --bind-address=127.0.0.1 \
         --lc-messages-dir={prefix}/share/mysql \
         --character-sets-dir={prefix}/share/mysql/charsets --plugin-dir={prefix}/{plugins}\n"
    );
    let converter =
        format!("#!/bin/sh\nexec {loader}{prefix}/bin/mysql_tzinfo_to_sql \"{zoneinfo_root}$1\"\n");
    let client = |name| format!("#!/bin/sh\nexec {loader}{prefix}/bin/{name} \"$@\"\n");
    for (path, text) in [
        (&directory.join("mysql"), client("mysql")),
        (&directory.join("mysqldump"), client("mysqldump")),
        (&program, script),
        (&directory.join("mysql_tzinfo_to_sql"), converter),
    ] {
        fs::write(path, text).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    program
}

/// Returns a command that runs a client program from the MySQL root file system.
pub fn client_program(name: &str) -> Command {
    let root = match std::env::var("KATAZUKE_MYSQL_9_7_ROOT") {
        // The 8.4 image has no mysqlbinlog.
        Ok(root) if name == "mysqlbinlog" => root,
        Ok(_) | Err(_) => std::env::var("KATAZUKE_MYSQL_ROOT").unwrap(),
    };
    let mut command = Command::new(format!("{root}/lib64/ld-linux-x86-64.so.2"));
    command.arg("--library-path");
    command.arg(format!(
        "{root}/usr/lib/x86_64-linux-gnu:{root}/usr/lib/mysql/private"
    ));
    command
        .arg(format!("{root}/usr/bin/{name}"))
        .arg("--no-defaults");
    command
}

/// Writes a script that runs a program from the MySQL image.
pub fn write_wrapper(directory: &Path, program: &str) -> PathBuf {
    let root = std::env::var("KATAZUKE_MYSQL_ROOT").unwrap();
    let path = directory.join(program.replace('/', "-"));
    let script = format!(
        "#!/bin/sh\nexec {root}/lib64/ld-linux-x86-64.so.2 --library-path \
         {root}/usr/lib/x86_64-linux-gnu:{root}/usr/lib/mysql/private {root}/usr/{program} \"$@\"\n"
    );
    fs::write(&path, script).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    path
}
