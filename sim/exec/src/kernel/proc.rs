//! The files of `/proc`, in the formats of proc(5). They show what `ps`, `ss` and the runtimes of languages look for. Counts of memory
//! and CPU time are zero, because real ones differ from run to run.

use std::net::{IpAddr, SocketAddr, SocketAddrV4};

use xxhash_rust::xxh3::xxh3_128_with_seed;

use super::aio::MAX_EVENTS;
use super::calls::Call;
use super::channels::CAPACITY;
use super::descriptors::{FileId, Object};
use super::facts::{MAX_DESCRIPTORS, MEMORY_BYTES, RELEASE, USER};
use super::names::Listing;
use super::paths::{Device, Place, VOLATILE, WRITABLE};
use super::sockets::LONGEST_BACKLOG;
use super::time::SECOND;
use super::{Id, Kernel, Moved};

/// The unit of times in `/proc`.
const TICK_NS: u64 = SECOND / 100;

/// What directories list, beside processes, threads and descriptors.
const IN_ROOT: &str = "cpuinfo filesystems loadavg meminfo mounts net self stat sys thread-self uptime version";
const IN_PROCESS: &str = "cmdline comm cwd environ exe fd limits maps mountinfo mounts net root stat statm status task";
const IN_NET: &str = "dev if_inet6 route tcp tcp6 udp udp6 unix";

impl Kernel {
    /// What `path` leads to. It is `/proc`, or below that.
    pub(super) fn in_proc(&self, call: &Call, path: &str) -> Option<Place> {
        let names: Vec<&str> = path.split('/').skip(2).collect();
        let text = match names[..] {
            [] | ["sys"] | ["sys", "fs" | "kernel" | "net" | "vm"] => return Some(Place::Directory(path.to_owned())),
            ["self"] => return Some(Place::Link(call.process.to_string())),
            ["self" | "net" | "mounts", ..] => {
                return self.in_process(call, call.process, &names[usize::from(names[0] == "self")..]);
            }
            ["thread-self", ..] => return self.in_process(call, call.thread, &names[1..]),
            [first, ..] if let Ok(id) = first.parse() => return self.in_process(call, id, &names[1..]),
            _ => self.about_machine(&names.join("/"))?,
        };
        Some(Place::Text(text.into_bytes(), 0))
    }

    /// The same for a path in the directory of a thread or a process.
    fn in_process(&self, call: &Call, id: Id, names: &[&str]) -> Option<Place> {
        let thread = self.threads.get(&id)?;
        let process = &self.processes[&thread.process];
        let real = |name| std::fs::read(thread.tracee.proc_file(name)).ok();
        let text = match *names {
            [] | ["fd" | "net" | "task"] => {
                return Some(Place::Directory([&["/proc", &id.to_string()], names].concat().join("/")));
            }
            ["exe"] => return Some(Place::Link(process.program.clone())),
            ["cwd"] => return Some(Place::Link(self.directory_of(thread.process)?)),
            ["root"] => return Some(Place::Link("/".to_owned())),
            ["fd", number] => return Some(Place::Open(process.descriptors.get(&number.parse().ok()?)?.file)),
            ["task", other, ..] => return self.in_process(call, other.parse().ok()?, &names[2..]),
            [name @ ("cmdline" | "comm" | "environ")] => return Some(Place::Text(real(name)?, 0)),
            ["maps"] => without_inodes(&String::from_utf8_lossy(&real("maps")?), &self.hardware.moved),
            ["stat" | "status"] => {
                self.describe_thread(call, id, String::from_utf8_lossy(&real("comm")?).trim_end(), names[0])
            }
            ["statm"] => "0 0 0 0 0 0 0\n".to_owned(),
            ["limits"] => {
                let [soft, hard] = self.limits(thread.process, libc::RLIMIT_NOFILE);
                let row = |name, soft, hard, unit| format!("{name:<26}{soft:<21}{hard:<21}{unit}\n");
                row("Limit", "Soft Limit".to_owned(), "Hard Limit".to_owned(), "Units")
                    + &row("Max open files", soft.to_string(), hard.to_string(), "files")
            }
            ["mounts"] => mounts().map(|(path, kind, device)| format!("{device} {path} {kind} rw 0 0\n")).collect(),
            ["mountinfo"] => (1..)
                .zip(mounts())
                .map(|(id, (path, kind, device))| format!("{id} 1 0:1 / {path} rw - {kind} {device} rw\n"))
                .collect(),
            ["net", name] => self.about_network(name)?,
            ["auxv"] => return Some(Place::Text(real("auxv")?, 0)),
            ["cgroup"] => "0::/\n".to_owned(),
            ["smaps"] => {
                let maps = without_inodes(&String::from_utf8_lossy(&real("maps")?), &self.hardware.moved);
                let sizes = zeros("Rss: Pss: Shared_Clean: Shared_Dirty: Private_Clean: Private_Dirty: Swap:", " kB");
                maps.lines().flat_map(|line| [line, "\n", &sizes]).collect()
            }
            ["io"] => zeros("rchar: wchar: syscr: syscw: read_bytes: write_bytes: cancelled_write_bytes:", ""),
            ["oom_score" | "oom_score_adj"] => "0\n".to_owned(),
            _ => return None,
        };
        Some(Place::Text(text.into_bytes(), 0))
    }

    /// The entries of a [directory](Place::Directory).
    pub(super) fn listing_in_proc(&self, call: &Call, path: &str) -> Listing {
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<String>>();
        let parts: Vec<&str> = path.split('/').skip(2).collect();
        let process = parts.first().and_then(|id| self.threads.get(&id.parse().ok()?)).map(|thread| thread.process);
        let names = match (process, parts.get(1).copied()) {
            _ if path == "/proc" => [words(IN_ROOT), self.processes.keys().map(Id::to_string).collect()].concat(),
            (None, _) => Vec::new(),
            (Some(_), None) => words(IN_PROCESS),
            (Some(id), Some("fd")) => self.processes[&id].descriptors.keys().map(i32::to_string).collect(),
            (Some(id), Some("task")) => self.threads_of(id).iter().rev().map(Id::to_string).collect(),
            (Some(_), Some(_)) => words(IN_NET),
        };
        let kind = |name: &str| match self.in_proc(call, &format!("{path}/{name}")) {
            Some(Place::Directory(_)) => libc::DT_DIR,
            Some(Place::Text(..)) => libc::DT_REG,
            _ => libc::DT_LNK,
        };
        names.into_iter().map(|name| (name.clone().into_bytes(), 1, kind(&name))).collect()
    }

    /// Where the link of a descriptor leads.
    pub(super) fn describe_file(&self, file: FileId) -> String {
        self.path_of(file).unwrap_or_else(|| match &self.files[&file].object {
            object if object.is_socket() => format!("socket:[{}]", file.0),
            Object::Stream { .. } | Object::Output { .. } => format!("pipe:[{}]", file.0),
            Object::Device(Device::Null) => "/dev/null".to_owned(),
            _ => format!("anon_inode:[{}]", file.0),
        })
    }

    /// The `file` of a thread that is called `stat` or `status`.
    fn describe_thread(&self, call: &Call, id: Id, name: &str, file: &str) -> String {
        let first = self.threads[&id].process;
        let (process, threads) = (&self.processes[&first], self.threads_of(first).len());
        let (parent, group, started) = (process.parent, process.group, process.started_ns / TICK_NS);
        let (state, word) = if id == call.thread { ('R', "running") } else { ('S', "sleeping") };
        if file == "stat" {
            let (before, after) = (" 0".repeat(9), " 0".repeat(30));
            return format!(
                "{id} ({name}) {state} {parent} {group} {group} 0 -1{before} 20 0 {threads} 0 {started}{after}\n"
            );
        }
        let (ids, umask, cpus) = (format!("\t{USER}").repeat(4), process.umask, self.hardware.cpus - 1);
        let sizes =
            ["VmPeak", "VmSize", "VmHWM", "VmRSS", "VmData", "VmSwap"].map(|size| format!("{size}:\t0 kB\n")).concat();
        format!(
            "Name:\t{name}\nUmask:\t{umask:04o}\nState:\t{state} ({word})\nTgid:\t{first}\nPid:\t{id}\nPPid:\t{parent}\n\
             TracerPid:\t0\nUid:{ids}\nGid:{ids}\nGroups:\t\n{sizes}Threads:\t{threads}\nCpus_allowed_list:\t0-{cpus}\n"
        )
    }

    fn about_machine(&self, name: &str) -> Option<String> {
        let (cpus, kib) = (0..self.hardware.cpus, MEMORY_BYTES >> 10);
        let line = match name {
            "cpuinfo" => cpus.map(|cpu| format!("processor\t: {cpu}\n")).collect::<Vec<_>>().join("\n"),
            "filesystems" => "nodev\ttmpfs\nnodev\tproc\n\text4".to_owned(),
            "loadavg" => "0.00 0.00 0.00 1/1 1".to_owned(),
            "meminfo" => format!(
                "MemTotal: {kib} kB\nMemFree: {0} kB\nMemAvailable: {0} kB\nBuffers: 0 kB\nCached: 0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB",
                kib / 2
            ),
            "stat" => {
                let idle = |name: String, ticks: u64| format!("{name} 0 0 0 {ticks} 0 0 0 0 0 0\n");
                let (ticks, booted_s) = (self.now_ns / TICK_NS, self.wall_offset_ns / SECOND);
                let each: String = cpus.clone().map(|cpu| idle(format!("cpu{cpu}"), ticks)).collect();
                idle("cpu ".to_owned(), ticks * cpus.len() as u64)
                    + &format!("{each}ctxt 0\nbtime {booted_s}\nprocesses 0")
            }
            "uptime" => format!("{}.{:02} 0.00", self.now_ns / SECOND, self.now_ns / TICK_NS % 100),
            "version" => format!("Linux version {RELEASE} #1"),
            "sys/fs/file-max" | "sys/vm/max_map_count" => (1 << 20).to_string(),
            "sys/kernel/hostname" => self.hardware.name.clone(),
            "sys/kernel/osrelease" => RELEASE.to_owned(),
            "sys/kernel/pid_max" => (1 << 22).to_string(),
            "sys/net/core/somaxconn" => LONGEST_BACKLOG.to_string(),
            "sys/net/ipv4/ip_local_port_range" => "32768\t60999".to_owned(),
            "sys/vm/overcommit_memory" => "1".to_owned(),
            "cmdline" | "diskstats" => return Some(String::new()),
            "swaps" => "Filename\tType\tSize\tUsed\tPriority".to_owned(),
            "vmstat" => return Some(zeros("pgpgin pgpgout pswpin pswpout pgfault pgmajfault", "")),
            "sys/fs/aio-max-nr" => MAX_EVENTS.to_string(),
            "sys/fs/aio-nr" => self.asked_events().to_string(),
            "sys/fs/file-nr" => format!("{}\t0\t{}", self.files.len(), 1 << 20),
            "sys/fs/nr_open" => MAX_DESCRIPTORS.to_string(),
            "sys/fs/pipe-max-size" => CAPACITY.to_string(),
            "sys/kernel/ngroups_max" | "sys/kernel/threads-max" => (1 << 16).to_string(),
            "sys/kernel/ostype" => "Linux".to_owned(),
            "sys/kernel/random/boot_id" => uuid(self.seed, 0),
            "sys/kernel/random/uuid" => uuid(self.seed, self.now_ns),
            "sys/kernel/randomize_va_space" | "sys/vm/swappiness" | "sys/vm/zone_reclaim_mode" => "0".to_owned(),
            _ => return None,
        };
        Some(line + if name == "cpuinfo" { "\n\n" } else { "\n" })
    }

    /// A file in `/proc/net`.
    fn about_network(&self, name: &str) -> Option<String> {
        let (head, row): (&str, &dyn Fn(FileId) -> Option<String>) = match name {
            "if_inet6" => return Some(format!("{:032x} 01 80 10 80       lo\n", 1)),
            "dev" => {
                let rows = ["lo", "eth0"].map(|name| format!("{name:>6}:{}\n", " 0".repeat(16))).concat();
                return Some("Inter-|   Receive |  Transmit\n face |bytes packets|bytes packets\n".to_owned() + &rows);
            }
            "route" => {
                let head = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n";
                return Some(format!("{head}eth0\t0000000A\t00000000\t0001\t0\t0\t0\t000000FF\t0\t0\t0\n"));
            }
            "unix" => ("Num       RefCount Protocol Flags    Type St Inode Path", &|file| self.unix_row(file)),
            "tcp" | "tcp6" | "udp" | "udp6" => (
                "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode",
                &|file| self.internet_row(file, name),
            ),
            _ => return None,
        };
        let rows = self.files.keys().filter_map(|file| row(*file)).enumerate();
        let numbered = |(place, row)| {
            if name == "unix" { format!("{place:016x}: {row}\n") } else { format!("{place:4}: {row}\n") }
        };
        Some(format!("{head}\n{}", rows.map(numbered).collect::<String>()))
    }

    /// `None` unless `file` is a bound socket that belongs into this `table`.
    fn internet_row(&self, file: FileId, table: &str) -> Option<String> {
        const ESTABLISHED: u8 = 1;
        const CLOSED: u8 = 7;
        const LISTENING: u8 = 10;
        let Object::Socket { id, is_udp, .. } = self.files[&file].object else { return None };
        let (local, peer) = (self.network.local_address(id), self.network.peer_address(id));
        let state = match peer {
            Some(_) => ESTABLISHED,
            None if self.network.is_listening(id) => LISTENING,
            None if is_udp && local.port() != 0 => CLOSED,
            None => return None,
        };
        let [local, peer] = [local, peer.unwrap_or(SocketAddrV4::new(0.into(), 0))]
            .map(|end| self.network.address_for_program(id, end));
        (is_udp == table.starts_with("udp") && local.is_ipv6() == table.ends_with('6')).then(|| {
            let (local, peer, unread) = (in_hex(local), in_hex(peer), self.network.unread(id));
            format!(
                "{local} {peer} {state:02X} 00000000:{unread:08X} 00:00000000 00000000 {USER} 0 {} 1 0000000000000000",
                file.0
            )
        })
    }

    /// `None` unless `file` is a Unix socket.
    fn unix_row(&self, file: FileId) -> Option<String> {
        const ACCEPTS: u32 = 1 << 16;
        let object = &self.files[&file].object;
        let (flags, state) = match object {
            Object::Unix { waiting, .. } => (if waiting.is_some() { ACCEPTS } else { 0 }, 1),
            Object::Datagrams { .. } => (0, 1),
            Object::Stream { .. } if object.is_socket() => (0, 3),
            _ => return None,
        };
        let name = object.unix_address().map(|address| String::from_utf8_lossy(&address.name).replace('\0', "@"));
        let row = format!("00000002 00000000 {flags:08X} {:04X} {state:02X} {}", self.socket_type(file), file.0);
        Some(format!("{row} {}", name.unwrap_or_default()).trim_end().to_owned())
    }
}

/// A line for each of the `names`, with a count of zero.
fn zeros(names: &str, unit: &str) -> String {
    names.split(' ').flat_map(|name| [name, " 0", unit, "\n"]).collect()
}

/// A UUID of version 4.
fn uuid(seed: u64, number: u64) -> String {
    let digits = format!("{:032x}", xxh3_128_with_seed(&number.to_le_bytes(), seed));
    format!("{}-{}-4{}-8{}-{}", &digits[..8], &digits[8..12], &digits[13..16], &digits[17..20], &digits[20..])
}

/// The mount points, each with its type and its device.
fn mounts() -> impl Iterator<Item = (&'static str, &'static str, &'static str)> {
    let simulated = WRITABLE
        .map(|path| if VOLATILE.contains(&path) { (path, "tmpfs", "tmpfs") } else { (path, "ext4", "/dev/vdb") });
    [("/", "ext4", "/dev/vda"), ("/proc", "proc", "proc"), ("/dev", "tmpfs", "tmpfs")].into_iter().chain(simulated)
}

/// The address as 32-bit words in the byte order of the processor, and the port.
fn in_hex(address: SocketAddr) -> String {
    let octets = match address.ip() {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let words = octets.as_chunks().0.iter().map(|word| format!("{:08X}", u32::from_le_bytes(*word)));
    format!("{}:{:04X}", words.collect::<String>(), address.port())
}

/// The real file `maps`, without the numbers of devices and inodes.
fn without_inodes(maps: &str, moved: &Moved) -> String {
    let row = |line: &str| {
        let fields: Vec<&str> = line.splitn(6, ' ').collect();
        format!("{} 00:00 0 {}\n", fields[..3].join(" "), moved.seen(fields.get(5).unwrap_or(&"").trim()))
    };
    maps.lines().map(row).collect()
}
