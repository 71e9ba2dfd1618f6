//! `cargo xtask package [--symbols] [--binary PATH]`: a `.tar.gz`, a `.deb`, and on request an archive of the debug symbols.
//!
//! Standard output has the paths of the first two and nothing else, so that scripts can use it. The files that the packages
//! have besides the binary and the manual are in `deploy/package`.

mod manual;

use std::ffi::c_int;
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::binary::{Binary, target_dir};
use crate::setup;
use crate::shell::{has, output, root, run as run_command};

/// Each shell, the name of its script in the `.tar.gz`, and the path at which Debian's shell finds it.
const COMPLETIONS: [(&str, &str, &str); 3] = [
    ("bash", "holdfast.bash", "usr/share/bash-completion/completions/holdfast"),
    ("zsh", "_holdfast", "usr/share/zsh/vendor-completions/_holdfast"),
    ("fish", "holdfast.fish", "usr/share/fish/vendor_completions.d/holdfast.fish"),
];

/// Files of `deploy/package`, and their paths in the `.deb`. dpkg keeps the user's changes to them.
const CONFFILES: [(&str, &str); 2] = [
    ("holdfast.toml", "etc/holdfast/holdfast.toml"),
    ("needrestart.conf", "etc/needrestart/conf.d/holdfast.conf"),
];

const FILE_MODE: u32 = 0o644;
const PROGRAM_MODE: u32 = 0o755;

/// Packs the release binary, or the one that the arguments name.
pub fn run(args: &[String]) -> Result<()> {
    let (binary, rest) = Binary::parse(args)?;
    let with_symbols = rest == ["--symbols"];
    ensure!(with_symbols || rest.is_empty(), "usage: cargo xtask package [--symbols] [--binary PATH]");
    let binary = match binary {
        Binary::Given(path) => {
            Binary::Given(fs::canonicalize(&path).with_context(|| format!("cannot find {}", path.display()))?)
        }
        _ if with_symbols => Binary::ReleaseWithSymbols,
        _ => Binary::Release,
    };
    let mut stdout = reserve_stdout()?;
    // Now, so that a missing tool does not show after the long build.
    install_tools()?;
    let binary = binary.build()?;
    let release = Release::prepare(&binary, target_dir()?.join("package"), with_symbols)?;
    let bytes = fs::metadata(&release.binary)?.len();
    eprintln!("the stripped binary has {bytes} bytes");

    let (archive, deb) = (release.archive()?, release.deb()?);
    if let Some(symbols) = &release.symbols {
        eprintln!("the debug symbols are in {}", release.symbols_archive(symbols)?.display());
    }
    fs::remove_dir_all(&release.work)?;
    Ok(writeln!(stdout, "{}\n{}", archive.display(), deb.display())?)
}

/// Returns standard output. Whatever else this program or its children print, such as apt, goes to standard error.
fn reserve_stdout() -> Result<File> {
    unsafe extern "C" {
        fn dup2(from: c_int, to: c_int) -> c_int;
    }
    let stdout = io::stdout().as_fd().try_clone_to_owned()?;
    // SAFETY: a plain system call. Both descriptors are open before and after it.
    if unsafe { dup2(io::stderr().as_raw_fd(), io::stdout().as_raw_fd()) } < 0 {
        return Err(io::Error::last_os_error()).context("cannot redirect standard output");
    }
    Ok(stdout.into())
}

fn install_tools() -> Result<()> {
    let tools = [("objcopy", "binutils"), ("dpkg-shlibdeps", "dpkg-dev")];
    let missing = tools.into_iter().filter(|(program, _)| !has(program));
    setup::apt(&missing.map(|(_, package)| package).collect::<Vec<_>>())
}

/// A binary that is split into code and symbols, and the folders in which it is packed.
struct Release {
    version: String,
    /// The stripped binary.
    binary: PathBuf,
    /// Its symbols, if they were asked for.
    symbols: Option<PathBuf>,
    /// For the trees that are packed. It is deleted at the end.
    work: PathBuf,
    /// For the packages.
    out: PathBuf,
}

impl Release {
    /// Empties `out`, so that it never has packages of two builds.
    fn prepare(original: &Path, out: PathBuf, with_symbols: bool) -> Result<Release> {
        let printed = output(Command::new(original).arg("--version"))?;
        let version = version_of(&printed)
            .with_context(|| format!("{} is not a binary of Holdfast", original.display()))?;
        if out.exists() {
            ensure!(
                !original.starts_with(fs::canonicalize(&out)?),
                "move the binary out of {}",
                out.display()
            );
            fs::remove_dir_all(&out)?;
        }
        let work = out.join("work");
        fs::create_dir_all(&work)?;
        let binary = work.join("holdfast");
        let symbols = with_symbols.then(|| work.join("holdfast.debug"));
        let mut strip = Command::new("objcopy");
        strip.current_dir(&work).arg("--strip-all");
        if let Some(symbols) = &symbols {
            run_command(Command::new("objcopy").arg("--only-keep-debug").arg(original).arg(symbols))?;
            strip.arg("--add-gnu-debuglink=holdfast.debug");
        }
        run_command(strip.arg(original).arg(&binary))?;
        Ok(Release { version: version.to_owned(), binary, symbols, work, out })
    }

    fn archive(&self) -> Result<PathBuf> {
        let tree = Tree(self.work.join("archive").join(self.name()));
        tree.copy("holdfast", &self.binary, PROGRAM_MODE)?;
        tree.copy("LICENSE", &root().join("LICENSE"), FILE_MODE)?;
        tree.copy("holdfast.toml", &source("holdfast.toml"), FILE_MODE)?;
        // /usr/bin belongs to the package manager.
        let unit = fs::read_to_string(source("holdfast.service"))?;
        tree.write("holdfast.service", unit.replace("=/usr/bin/", "=/usr/local/bin/"), FILE_MODE)?;
        for (shell, name, _) in COMPLETIONS {
            tree.write(&format!("completions/{name}"), self.completions(shell)?, FILE_MODE)?;
        }
        manual::copy(&tree, "")?;
        self.tar(&tree, "")
    }

    /// It has the same top folder as the archive, because debuggers look for the symbols beside the binary.
    fn symbols_archive(&self, symbols: &Path) -> Result<PathBuf> {
        let tree = Tree(self.work.join("symbols").join(self.name()));
        tree.copy("holdfast.debug", symbols, FILE_MODE)?;
        self.tar(&tree, "-symbols")
    }

    fn deb(&self) -> Result<PathBuf> {
        let tree = Tree(self.work.join("deb"));
        tree.copy("usr/bin/holdfast", &self.binary, PROGRAM_MODE)?;
        tree.copy("usr/share/doc/holdfast/copyright", &root().join("LICENSE"), FILE_MODE)?;
        manual::copy(&tree, "usr/share/doc/holdfast/")?;
        tree.copy("usr/lib/systemd/system/holdfast.service", &source("holdfast.service"), FILE_MODE)?;
        for (shell, _, path) in COMPLETIONS {
            tree.write(path, self.completions(shell)?, FILE_MODE)?;
        }
        for (name, path) in CONFFILES {
            tree.copy(path, &source(name), FILE_MODE)?;
        }

        let architecture = output(Command::new("dpkg").arg("--print-architecture"))?;
        let architecture = architecture.trim();
        let du = tree.shell("du --summarize --apparent-size --block-size=1K . | cut -f1")?;
        // In Debian's order of versions, only a tilde puts a pre-release before its release.
        let version = self.version.replacen('-', "~", 1);
        let control = format!(
            "Package: holdfast\n\
             Version: {version}\n\
             Architecture: {architecture}\n\
             Maintainer: Holdfast <maintainers@holdfast.invalid>\n\
             Installed-Size: {}\n\
             Depends: {}, passwd\n\
             Suggests: postgresql-client, chrony | time-daemon\n\
             Section: database\n\
             Priority: optional\n\
             Description: distributed SQL database for PostgreSQL clients\n \
             Data are replicated with Raft, and transactions are serializable by default.\n \
             The service is not enabled or started by the installation.\n",
            du.trim(),
            self.libraries()?,
        );
        tree.write("DEBIAN/control", control, FILE_MODE)?;
        tree.write("DEBIAN/conffiles", CONFFILES.map(|(_, path)| format!("/{path}\n")).concat(), FILE_MODE)?;
        tree.write("DEBIAN/md5sums", tree.shell("find usr -type f | sort | xargs md5sum")?, FILE_MODE)?;
        for script in ["postinst", "prerm", "postrm"] {
            tree.copy(&format!("DEBIAN/{script}"), &source(script), PROGRAM_MODE)?;
        }

        let deb = self.out.join(format!("holdfast_{version}_{architecture}.deb"));
        // Ubuntu's default is zstd, which not every dpkg reads.
        let options = ["--root-owner-group", "-Zxz", "--build"];
        run_command(Command::new("dpkg-deb").args(options).arg(&tree.0).arg(&deb))?;
        Ok(deb)
    }

    /// The packages of the shared libraries, with the oldest versions that have all symbols that the binary uses.
    fn libraries(&self) -> Result<String> {
        // dpkg-shlibdeps runs only in a source package.
        let tree = Tree(self.work.join("source"));
        tree.write(
            "debian/control",
            "Source: holdfast\n\nPackage: holdfast\nArchitecture: any\n",
            FILE_MODE,
        )?;
        let printed =
            output(Command::new("dpkg-shlibdeps").current_dir(&tree.0).arg("-O").arg(&self.binary))?;
        let libraries = printed.lines().find_map(|line| line.strip_prefix("shlibs:Depends="));
        Ok(libraries.context("dpkg-shlibdeps names no libraries")?.to_owned())
    }

    fn completions(&self, shell: &str) -> Result<String> {
        output(Command::new(&self.binary).args(["completions", shell]))
    }

    fn tar(&self, tree: &Tree, suffix: &str) -> Result<PathBuf> {
        let archive = self.out.join(format!("{}{suffix}.tar.gz", self.name()));
        let mut tar = Command::new("tar");
        tar.current_dir(tree.0.join("..")).args(["--sort=name", "--owner=root:0", "--group=root:0", "-czf"]);
        run_command(tar.arg(&archive).arg(self.name()))?;
        Ok(archive)
    }

    fn name(&self) -> String {
        format!("holdfast-{}-linux-{}", self.version, std::env::consts::ARCH)
    }
}

/// A folder that becomes a package. Its modes do not depend on the umask.
struct Tree(PathBuf);

impl Tree {
    fn copy(&self, path: &str, from: &Path, mode: u32) -> Result<()> {
        self.write(path, fs::read(from).with_context(|| format!("cannot read {}", from.display()))?, mode)
    }

    fn write(&self, path: &str, content: impl AsRef<[u8]>, mode: u32) -> Result<()> {
        let file = self.0.join(path);
        let parent = file.parent().unwrap_or(&self.0);
        fs::create_dir_all(parent)?;
        for folder in parent.ancestors().take_while(|folder| folder.starts_with(&self.0)) {
            fs::set_permissions(folder, Permissions::from_mode(PROGRAM_MODE))?;
        }
        fs::write(&file, content).with_context(|| format!("cannot write {}", file.display()))?;
        Ok(fs::set_permissions(&file, Permissions::from_mode(mode))?)
    }

    fn shell(&self, script: &str) -> Result<String> {
        output(Command::new("sh").current_dir(&self.0).args(["-c", script]))
    }
}

fn source(name: &str) -> PathBuf {
    root().join("deploy/package").join(name)
}

/// The version in the output of `holdfast --version`.
fn version_of(printed: &str) -> Option<&str> {
    printed.strip_prefix("holdfast ")?.split_whitespace().next()
}

#[cfg(test)]
mod tests {
    use super::version_of;

    #[test]
    fn the_version_is_read_with_or_without_a_commit() {
        assert_eq!(version_of("holdfast 0.3.0 (1a2b3c4)\n"), Some("0.3.0"));
        assert_eq!(version_of("holdfast 0.3.0\n"), Some("0.3.0"));
        assert_eq!(version_of("ls (GNU coreutils) 9.1\n"), None);
    }
}
