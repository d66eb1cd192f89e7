//! Programs and libraries: their sections, and the functions and lines at their addresses.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use addr2line::Context;
use addr2line::gimli::{Dwarf, EndianSlice, LittleEndian};
use cpp_demangle::DemangleOptions;
use miniz_oxide::inflate::decompress_slice_iter_to_slice;
use object::read::elf::ElfFile64;
use object::{CompressedData, CompressionFormat, Object, ObjectSection, ObjectSegment, ObjectSymbol, SymbolKind};

use super::file_name;
use super::unwinding::Frame;

pub(super) type Reader<'a> = EndianSlice<'a, LittleEndian>;

/// The sections for unwinding, and those for functions and lines.
const SECTIONS: &str = ".eh_frame .eh_frame_hdr .debug_frame .debug_abbrev .debug_addr .debug_aranges .debug_info \
                        .debug_line .debug_line_str .debug_ranges .debug_rnglists .debug_str .debug_str_offsets";
/// zlib cannot compress more than this.
const LARGEST_RATIO: usize = 1_032;

/// Addresses are those of the file, as `addr2line` and `objdump` take them.
#[derive(Default)]
pub(super) struct Module {
    modified: Option<SystemTime>,
    /// The offsets in the file that each segment covers, and its address.
    segments: Vec<(Range<u64>, u64)>,
    sections: BTreeMap<&'static str, (u64, Vec<u8>)>,
    symbols: Vec<(Range<u64>, String)>,
    /// For each address that was looked up, the functions there. Inlined ones come first.
    functions: BTreeMap<u64, Vec<Function>>,
}

pub(super) struct Function {
    /// `?` if it is unknown.
    pub(super) name: String,
    /// The file and the line, or else the module and the address.
    pub(super) place: String,
    /// True if it also has a name that is reserved for the C library, as `puts` has `_IO_puts`.
    pub(super) is_of_libc: bool,
}

/// The modules that this process has read, by their paths. Shrinking describes the same stacks many times.
pub(super) struct Modules(BTreeMap<String, Module>);

impl Modules {
    pub(super) fn lock() -> MutexGuard<'static, Self> {
        static KNOWN: Mutex<Modules> = Mutex::new(Modules(BTreeMap::new()));
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        known.0.retain(|path, module| module.modified == modified(path));
        known
    }

    /// The module is empty if the file cannot be read.
    pub(super) fn get(&mut self, path: &str) -> &Module {
        let read = || Module { modified: modified(path), ..Module::read(path).unwrap_or_default() };
        self.0.entry(path.to_owned()).or_insert_with(read)
    }

    /// Finds the [`functions`](Self::functions) of all these frames, so that each module is parsed at most once.
    pub(super) fn look_up(&mut self, frames: &[&Frame<'_>]) {
        for (path, module) in &mut self.0 {
            let mut context = None;
            let new = frames.iter().filter(|one| one.module == path && !module.functions.contains_key(&one.address));
            let found: Vec<_> = new
                .map(|frame| {
                    let context = context.get_or_insert_with(|| module.context());
                    (frame.address, module.functions_at(frame, context.as_ref()))
                })
                .collect();
            drop(context);
            module.functions.extend(found);
        }
    }

    pub(super) fn functions(&self, frame: &Frame<'_>) -> &[Function] {
        self.0.get(frame.module).and_then(|module| module.functions.get(&frame.address)).map_or(&[], Vec::as_slice)
    }
}

fn modified(path: &str) -> Option<SystemTime> {
    fs::metadata(path).ok()?.modified().ok()
}

impl Module {
    fn read(path: &str) -> Option<Self> {
        let bytes = fs::read(path).ok()?;
        let file = ElfFile64::<object::LittleEndian>::parse(bytes.as_slice()).ok()?;
        let (mut module, range) = (Self::default(), |(start, length): (u64, u64)| start..start.saturating_add(length));
        module.segments.extend(file.segments().map(|segment| (range(segment.file_range()), segment.address())));
        module.sections.extend(SECTIONS.split(' ').filter_map(|name| {
            let section = file.section_by_name(name)?;
            Some((name, (section.address(), inflated(section.compressed_data().ok()?)?)))
        }));
        let symbols = file.symbols().chain(file.dynamic_symbols()).filter(|one| one.kind() == SymbolKind::Text);
        module
            .symbols
            .extend(symbols.filter_map(|one| Some((range((one.address(), one.size())), one.name().ok()?.to_owned()))));
        Some(module)
    }

    pub(super) fn address_of(&self, offset: u64) -> u64 {
        let segment = self.segments.iter().find(|(offsets, _)| offsets.contains(&offset));
        segment.map_or(offset, |(offsets, address)| address.wrapping_add(offset - offsets.start))
    }

    /// Its address and its contents, which are empty if the module lacks it.
    pub(super) fn section(&self, name: &str) -> (u64, Reader<'_>) {
        let (address, bytes) = self.sections.get(name).map_or((0, &[][..]), |(address, bytes)| (*address, bytes));
        (address, Reader::new(bytes, LittleEndian))
    }

    fn context(&self) -> Option<Context<Reader<'_>>> {
        Context::from_dwarf(Dwarf::load(|id| Ok::<_, ()>(self.section(id.name()).1)).ok()?).ok()
    }

    fn functions_at(&self, frame: &Frame<'_>, context: Option<&Context<Reader<'_>>>) -> Vec<Function> {
        // The shortest of several names is the public one.
        let names = self.symbols.iter().filter(|(addresses, _)| addresses.contains(&frame.address));
        let is_of_libc = names.clone().any(|(_, name)| name.starts_with("__") || name.starts_with("_IO_"));
        let symbol = names.map(|(_, name)| name.as_str()).min_by_key(|name| name.len()).map(demangled);
        let mut found = context.and_then(|context| context.find_frames(frame.address).skip_all_loads().ok());
        let mut functions = Vec::new();
        while let Some(one) = found.as_mut().and_then(|found| found.next().ok()?) {
            let name = one.function.and_then(|name| Some(demangled(&name.raw_name().ok()?))).or_else(|| symbol.clone());
            let place = one.location.and_then(|at| Some(format!("{}:{}", short_path(at.file?), at.line?)));
            functions.push(Function {
                name: name.unwrap_or_else(|| "?".to_owned()),
                place: place.unwrap_or_else(|| frame.to_string()),
                is_of_libc,
            });
        }
        match (functions.last_mut(), symbol) {
            (None, Some(name)) => functions.push(Function { name, place: frame.to_string(), is_of_libc }),
            // GCC's debug information lacks the scope of a lambda, and of a method in an anonymous namespace.
            (Some(outer), Some(name)) if name.contains("::") && !outer.name.contains("::") => outer.name = name,
            _ => {}
        }
        functions
    }
}

/// Go compresses its debug sections.
fn inflated(section: CompressedData<'_>) -> Option<Vec<u8>> {
    match section.format {
        CompressionFormat::None => Some(section.data.to_vec()),
        CompressionFormat::Zlib => {
            let mut bytes = vec![0; (section.uncompressed_size as usize).min(section.data.len() * LARGEST_RATIO)];
            decompress_slice_iter_to_slice(&mut bytes, [section.data].into_iter(), true, true).ok()?;
            Some(bytes)
        }
        _ => None,
    }
}

fn demangled(name: &str) -> String {
    let of_rust = rustc_demangle::try_demangle(name).ok().map(|name| super::as_legacy(&format!("{name:#}")));
    let of_cpp = || {
        // Without the prefix, the function `f` would become the type `float`.
        let symbol = name.starts_with("_Z").then(|| cpp_demangle::Symbol::new(name).ok())??;
        symbol.demangle_with_options(&DemangleOptions::new().no_params().no_return_type()).ok()
    };
    format!("{:.160}", of_rust.or_else(of_cpp).as_deref().unwrap_or(name))
}

/// The name of a source file, with its folder if the name says nothing.
fn short_path(path: &str) -> String {
    match path.strip_suffix("/mod.rs") {
        Some(folder) => format!("{}/mod.rs", file_name(folder)),
        None => file_name(path).to_owned(),
    }
}
