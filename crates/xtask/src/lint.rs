//! Lints and types of the Python and JavaScript sources. The settings are in `tests`.

use std::process::Command;

use anyhow::{Context, Result};

use crate::shell::{cache_dir, root, run as run_command};
use crate::{setup, test};

/// Checks all of them.
pub fn run() -> Result<()> {
    setup::script_tools()?;
    python()?;
    javascript()
}

fn python() -> Result<()> {
    let python = test::python()?;
    let module = |name: &str| {
        let mut command = Command::new(&python);
        command.current_dir(root().join("tests")).args(["-m", name]);
        command
    };
    run_command(module("ruff").args(["check", "--quiet", "--no-cache"]))?;
    let generators = ["../deploy/monitoring/generate.py", "../crates/sql-eval/testdata/builtin_types.py"];
    let ruff = ["check", "--quiet", "--no-cache", "--config", "pyproject.toml"];
    run_command(module("ruff").args(ruff).args(generators))?;
    run_command(module("mypy").args(generators).env("MYPY_CACHE_DIR", cache_dir()?.join("mypy")))?;
    run_command(module("mypy").env("MYPY_CACHE_DIR", cache_dir()?.join("mypy")))
}

/// TypeScript's compiler reads JavaScript, too.
fn javascript() -> Result<()> {
    let packages = cache_dir()?.join("node-postgres");
    let sources = root().join("tests/drivers");
    std::fs::create_dir_all(&packages)?;
    let wanted =
        std::fs::read(sources.join("package.json")).context("cannot read tests/drivers/package.json")?;
    // Written when all is installed.
    let installed = packages.join("installed.json");
    if std::fs::read(&installed).ok().as_ref() != Some(&wanted) {
        std::fs::write(packages.join("package.json"), &wanted)?;
        let npm = ["install", "--silent", "--no-audit", "--no-fund"];
        run_command(Command::new("npm").current_dir(&packages).args(npm))?;
        std::fs::write(&installed, &wanted)?;
    }
    // It looks for types beside the sources, and the packages are not there.
    let modules = packages.join("node_modules");
    let project = packages.join("tsconfig.json");
    let settings = serde_json::json!({
        "extends": sources.join("tsconfig.json"),
        "compilerOptions": { "typeRoots": [modules.join("@types")], "paths": { "*": [modules.join("@types/*")] } },
        "include": [sources.join("*.js"), root().join("tests/applications/scripts/*")],
    });
    std::fs::write(&project, settings.to_string())?;
    run_command(Command::new(modules.join(".bin/tsc")).arg("--project").arg(project))?;
    let console = root().join("crates/web-console/src/tsconfig.json");
    run_command(Command::new(modules.join(".bin/tsc")).arg("--project").arg(console))
}
