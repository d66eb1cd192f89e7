//! Says which recipes and which stages of the recovery phase the runs of a campaign have had.

use sim_engine::simulator::trace::Totals;
use sim_engine::simulator::trace::stages::StageCounts;
use sim_engine::simulator::world::recovery::stage_names;

/// What a row of a summary has after its label. No line of counts is longer, so none breaks inside a stage.
const WIDTH: usize = 66;

/// Each stage with its number of runs, as `number` writes that. Further lines say why a stage was left out: always if
/// `has_all_reasons`, and otherwise if no run has had it. Empty if no run had a recovery phase.
pub(crate) fn stages_in_words(counts: &StageCounts, has_all_reasons: bool, number: fn(u64) -> String) -> Vec<String> {
    let had = stage_names().map(|stage| (stage, counts.runs_of(stage))).filter(|(_, runs)| *runs > 0);
    let mut lines = in_lines(&mut had.map(|(stage, runs)| format!("{stage} {}", number(runs))));
    for stage in stage_names().filter(|stage| has_all_reasons || counts.runs_of(stage) == 0) {
        let runs = |runs| format!("{} run{}", number(runs), if runs == 1 { "" } else { "s" });
        lines.extend(counts.left_out(stage).map(|(why, count)| format!("{stage} left out in {}: {why}", runs(count))));
    }
    lines
}

/// Each recipe with its number of runs, the most frequent first. Empty unless the runs have had several.
pub(crate) fn recipes_in_words(totals: &Totals, number: fn(u64) -> String) -> Vec<String> {
    let mut all = Vec::from_iter(totals.features.recipes.0.iter().filter(|_| totals.features.recipes.0.len() > 1));
    sim_engine::base::sort_by_key(&mut all, |(_, runs)| u64::MAX - runs);
    in_lines(&mut all.into_iter().map(|(name, runs)| format!("{name} {}", number(*runs))))
}

/// Joins `items` with commas.
fn in_lines(items: &mut dyn Iterator<Item = String>) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for item in items {
        match lines.last_mut() {
            Some(line) if line.len() + item.len() + 3 <= WIDTH => *line += &format!(", {item}"),
            last => {
                last.into_iter().for_each(|line| line.push(','));
                lines.push(item);
            }
        }
    }
    lines
}
