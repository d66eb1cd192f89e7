//! The scripts that this server has seen. It drops those that were not used for the longest time: clients then get `NOSCRIPT`,
//! and send the text again.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Script;

const MAX_SCRIPTS: usize = 10_000;
const MAX_BYTES: usize = 16 << 20;

#[derive(Default)]
pub(in crate::server) struct Cache {
    /// For each SHA-1, the number of the script's last use.
    last_uses: BTreeMap<String, u64>,
    /// By the number of their last use.
    scripts: BTreeMap<u64, Arc<Script>>,
    uses: u64,
    bytes: usize,
}

impl Cache {
    /// The script with this SHA-1, in any letter case.
    pub(in crate::server) fn get(&mut self, sha: &[u8]) -> Option<Arc<Script>> {
        let sha = str::from_utf8(sha).ok().filter(|sha| sha.len() == 40)?;
        let last_use = self.last_uses.get_mut(&sha.to_ascii_lowercase())?;
        let script = self.scripts.remove(last_use)?;
        self.uses += 1;
        *last_use = self.uses;
        self.scripts.insert(self.uses, script.clone());
        Some(script)
    }

    /// Returns how many other scripts it has dropped.
    pub(in crate::server) fn insert(&mut self, script: Arc<Script>) -> usize {
        if self.get(script.sha.as_bytes()).is_some() {
            return 0;
        }
        let count = self.scripts.len() + 1;
        self.uses += 1;
        self.bytes += script.text.len();
        self.last_uses.insert(script.sha.clone(), self.uses);
        self.scripts.insert(self.uses, script);
        while (self.scripts.len() > MAX_SCRIPTS || self.bytes > MAX_BYTES)
            && let Some((_, oldest)) = self.scripts.pop_first()
        {
            self.bytes -= oldest.text.len();
            self.last_uses.remove(&oldest.sha);
        }
        count - self.scripts.len()
    }
}
