//! The memory that this process may use: the machine's, or less if a control group limits it. See
//! [cgroups(7)](https://man7.org/linux/man-pages/man7/cgroups.7.html).

use std::path::Path;

/// The limit in bytes, or `None` if neither the machine's memory nor a group's limit is readable.
pub fn limit() -> Option<u64> {
    limit_in(|path| std::fs::read_to_string(path).ok())
}

fn limit_in(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let machine = read(Path::new("/proc/meminfo")).and_then(|text| total_bytes(&text));
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let mut limits = Vec::from_iter(machine);
    for (mount, group, file) in groups.lines().filter_map(memory_group) {
        // The limits of all ancestors apply. A container may also see its own group as the root.
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            // A group without a limit has the word `max` there, or a huge number.
            let text = read(&Path::new(mount).join(group).join(file));
            limits.extend(text.and_then(|text| text.trim().parse::<u64>().ok()));
        }
    }
    limits.into_iter().min()
}

fn total_bytes(meminfo: &str) -> Option<u64> {
    let total = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    total.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

/// Parses a line `ID:CONTROLLERS:GROUP`. If its hierarchy can limit memory, returns the mount point,
/// the group, and the name of the file with the limit.
fn memory_group(line: &str) -> Option<(&'static str, &str, &'static str)> {
    let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
    if controllers.is_empty() {
        return Some(("/sys/fs/cgroup", group, "memory.max"));
    }
    let has_memory = controllers.split(',').any(|name| name == "memory");
    has_memory.then_some(("/sys/fs/cgroup/memory", group, "memory.limit_in_bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit_with(groups: &str, limits: &[(&str, &str)]) -> Option<u64> {
        let machine = [("/proc/meminfo", "MemTotal:   8 kB\nMemFree: 1 kB\n"), ("/proc/self/cgroup", groups)];
        limit_in(|path| {
            let (_, text) = machine.iter().chain(limits).find(|(name, _)| Path::new(name) == path)?;
            Some((*text).to_owned())
        })
    }

    #[test]
    fn lowest_limit_of_the_machine_and_all_enclosing_groups_applies() {
        let own = ("/sys/fs/cgroup/a/b/memory.max", "max\n");
        assert_eq!(limit_with("0::/a/b\n", &[own]), Some(8_192));
        assert_eq!(limit_with("0::/a/b\n", &[own, ("/sys/fs/cgroup/a/memory.max", "500\n")]), Some(500));
        assert_eq!(limit_with("0::/\n", &[("/sys/fs/cgroup/memory.max", "500\n")]), Some(500));
        assert_eq!(limit_with("0::/\n", &[("/sys/fs/cgroup/memory.max", "9000\n")]), Some(8_192));
        assert_eq!(limit_in(|_| None), None);
    }

    #[test]
    fn limit_of_a_version_1_container_applies() {
        let root = ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "700\n");
        assert_eq!(limit_with("5:cpu:/x\n4:memory:/docker/1f\n0::/\n", &[root]), Some(700));
    }
}
