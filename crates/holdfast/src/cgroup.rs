//! The cgroups of this process, in version 1 or 2, and their memory limit.

use std::path::{Path, PathBuf};

/// Version 1 shows a number near 2^63 if there is no limit.
const NO_LIMIT: u64 = 1 << 60;

/// Reads a file. Tests have their own.
pub type Read<'a> = &'a dyn Fn(&Path) -> Option<String>;

/// The smallest limit of this process's cgroup and of its ancestors; `None` if there is none.
pub fn memory_limit() -> Option<u64> {
    limit_in(&read_file)
}

/// Reads a real file.
pub fn read_file(path: &Path) -> Option<String> {
    std::fs::read_to_string(path).ok()
}

fn limit_in(read: Read<'_>) -> Option<u64> {
    let names = ["memory.max", "memory.high", "memory.limit_in_bytes"];
    let files = folders("memory", read).into_iter().flat_map(|folder| names.map(|name| folder.join(name)));
    files.filter_map(|file| read(&file)?.trim().parse::<u64>().ok()).filter(|bytes| *bytes < NO_LIMIT).min()
}

/// The folders of this process's cgroup and of its ancestors that may have files of a controller.
pub fn folders(controller: &str, read: Read<'_>) -> Vec<PathBuf> {
    let [groups, mounts] =
        ["/proc/self/cgroup", "/proc/self/mountinfo"].map(|path| read(Path::new(path)).unwrap_or_default());
    let has_controller = |list: &str| list.split(',').any(|word| word == controller);
    let mut folders = Vec::new();
    for mount in mounts.lines() {
        // ID PARENT DEVICE ROOT MOUNT-POINT … - TYPE SOURCE OPTIONS
        let Some((place, kind)) = mount.split_once(" - ") else { continue };
        let (place, kind): (Vec<&str>, Vec<&str>) = (place.split(' ').collect(), kind.split(' ').collect());
        let ([_, _, _, root, at, ..], [kind, _, options, ..]) = (&place[..], &kind[..]) else { continue };
        for group in groups.lines() {
            // ID:CONTROLLERS:PATH
            let [_, controllers, path] = group.splitn(3, ':').collect::<Vec<_>>()[..] else { continue };
            match *kind {
                "cgroup2" if controllers.is_empty() => {}
                "cgroup" if has_controller(options) && has_controller(controllers) => {}
                _ => continue,
            }
            // A container sees its own group at the mount point.
            let Ok(below) = Path::new(path).strip_prefix(root) else { continue };
            folders.extend(below.ancestors().map(|group| Path::new(at).join(group)));
        }
    }
    folders
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(groups: &str, mount: &str, files: &[(&str, &str)]) -> Option<u64> {
        let mounts = format!("20 1 0:5 / /proc rw - proc proc rw\n{mount}\n");
        let all = [&[("/proc/self/cgroup", groups), ("/proc/self/mountinfo", &mounts)], files].concat();
        limit_in(&|path| {
            all.iter().find(|file| Path::new(file.0) == path).map(|file| format!("{}\n", file.1))
        })
    }

    #[test]
    fn version_2() {
        let mount = "30 20 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw,nsdelegate";
        assert_eq!(limit("0::/", mount, &[("/sys/fs/cgroup/memory.max", "536870912")]), Some(512 << 20));
        assert_eq!(limit("0::/", mount, &[("/sys/fs/cgroup/memory.max", "max")]), None);
        let service = [
            ("/sys/fs/cgroup/db.slice/holdfast.service/memory.max", "3000"),
            ("/sys/fs/cgroup/db.slice/memory.max", "2000"),
            ("/sys/fs/cgroup/other.slice/memory.max", "1000"),
        ];
        assert_eq!(limit("0::/db.slice/holdfast.service", mount, &service), Some(2000));
    }

    #[test]
    fn version_1() {
        let groups = "5:cpu,cpuacct:/other\n4:memory:/kubepods/pod1/c1\n0::/";
        let mount = "31 20 0:27 /kubepods/pod1/c1 /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory";
        let file = "/sys/fs/cgroup/memory/memory.limit_in_bytes";
        assert_eq!(limit(groups, mount, &[(file, "536870912")]), Some(512 << 20));
        assert_eq!(limit(groups, mount, &[(file, "9223372036854771712")]), None);
        assert_eq!(limit("", "", &[]), None);
    }
}
