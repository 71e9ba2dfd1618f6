//! The manual in the packages. Its files keep their paths of the repository, so that relative links work.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result};

use super::{FILE_MODE, Tree};
use crate::shell::root;

/// The pages, the alert rules and dashboards, and the other files that pages link to. `deploy/Dockerfile` has them too.
const SOURCES: [&str; 4] =
    ["docs", "deploy/monitoring", "proto/admin.proto", "tests/security/privilege_rules.txt"];

/// Copies the manual into the tree. `prefix` is empty, or a folder with a slash at its end.
pub(super) fn copy(tree: &Tree, prefix: &str) -> Result<()> {
    SOURCES.iter().try_for_each(|source| copy_all(tree, &format!("{prefix}{source}"), &root().join(source)))
}

fn copy_all(tree: &Tree, path: &str, from: &Path) -> Result<()> {
    if !from.is_dir() {
        return tree.copy(path, from, FILE_MODE);
    }
    for entry in fs::read_dir(from).with_context(|| format!("cannot read {}", from.display()))? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        // Generators, and what tools leave in a checkout.
        if !(name.starts_with('.') || name.ends_with(".py") || name == "__pycache__") {
            copy_all(tree, &format!("{path}/{name}"), &from.join(&name))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_has_the_alerts_and_each_file_that_it_links_to() {
        let dir = tempfile::tempdir().unwrap();
        let tree = Tree(dir.path().to_owned());
        copy(&tree, "doc/").unwrap();
        let listed = tree.shell("find doc -type f").unwrap();
        let files: Vec<&str> = listed.lines().collect();
        for file in ["docs/README.md", "docs/operate/runbooks/full-disk.md", "deploy/monitoring/alerts.yml"] {
            assert!(files.contains(&format!("doc/{file}").as_str()), "{file}");
        }
        assert!(!listed.contains(".py"), "{listed}");
        for page in files.iter().filter(|file| file.ends_with(".md")).map(|file| tree.0.join(file)) {
            let text = fs::read_to_string(&page).unwrap();
            let links = text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
            // Code can look like a link, but names no file of the repository.
            let original = root().join(page.strip_prefix(tree.0.join("doc")).unwrap());
            for link in links.filter(|link| original.with_file_name(link).exists()) {
                assert!(page.with_file_name(link).exists(), "{}: {link}", original.display());
            }
        }
    }

    #[test]
    fn the_image_has_the_same_files() {
        let read = |name: &str| fs::read_to_string(root().join("deploy").join(name)).unwrap();
        for source in SOURCES {
            assert!(
                read("Dockerfile").contains(&format!("COPY {source} /usr/share/doc/holdfast/{source}\n"))
            );
            assert!(read("Dockerfile.dockerignore").contains(&format!("!{source}\n")));
        }
    }
}
