//! What EXPLAIN shows below the plan: its pin, settings, times and totals.

use std::time::Duration;

use super::document::Item;
use super::{ReadCounts, millis};
use crate::plan::Query;
use crate::statement::{Explain, Serialization, Statement};

/// A line of the text format, and a field of the others.
pub(super) struct Entry {
    pub name: String,
    /// `None` if the text format leaves it out.
    pub text: Option<String>,
    pub item: Item,
}

/// See [`super::render_with`].
pub(super) fn entries(
    query: &Query,
    explain: &Explain,
    whole: Option<(Duration, ReadCounts)>,
    serialized: Option<(Duration, u64)>,
) -> Vec<Entry> {
    let extras = &explain.extras;
    let mut all = Vec::new();
    // Logs and the history show plans without a statement.
    if let Some(pinning) =
        query.pinning.as_ref().filter(|_| !matches!(explain.statement, Statement::Nothing(_)))
    {
        let name = if pinning.is_followed { "Pinned Plan" } else { "Ignored Pin" };
        let id = pinning.pin.plan_id.cast_signed().to_string();
        all.push(Entry { name: name.to_owned(), text: Some(id.clone()), item: Item::Text(id) });
    }
    all.extend(extras.settings.as_deref().map(settings));
    // Programs for earlier releases expect no such line under ANALYZE.
    if explain.summary && (extras.is_18 || whole.is_none()) {
        all.push(time("Planning Time", extras.planning));
    }
    let whole = whole.filter(|_| explain.summary);
    if let Some((_, reads)) = whole {
        for (name, count) in reads.named() {
            all.push(Entry {
                name: format!("Total {name}"),
                text: Some(count.to_string()),
                item: Item::Plain(count.to_string()),
            });
        }
        all.push(Entry {
            name: "Triggers".to_owned(),
            text: None,
            item: Item::Groups("Trigger", Vec::new()),
        });
    }
    all.extend(serialized.map(|(took, bytes)| serialization(explain, took, bytes)));
    all.extend(whole.map(|(took, _)| time("Execution Time", took)));
    all
}

fn time(name: &str, took: Duration) -> Entry {
    let shown = format!("{:.3}", millis(took));
    Entry { name: name.to_owned(), text: Some(format!("{shown} ms")), item: Item::Plain(shown) }
}

fn settings(values: &[(String, String)]) -> Entry {
    let pairs: Vec<String> = values.iter().map(|(name, value)| format!("{name} = '{value}'")).collect();
    let fields = values.iter().map(|(name, value)| (name.clone(), Item::Text(value.clone())));
    Entry {
        name: "Settings".to_owned(),
        text: (!pairs.is_empty()).then(|| pairs.join(", ")),
        item: Item::Group(fields.collect()),
    }
}

fn serialization(explain: &Explain, took: Duration, bytes: u64) -> Entry {
    let format = if explain.extras.serialize == Some(Serialization::Binary) { "binary" } else { "text" };
    let kilobytes = bytes.div_ceil(1024);
    let mut text = format!("output={kilobytes}kB  format={format}");
    let mut fields = vec![
        ("Output Volume".to_owned(), Item::Plain(kilobytes.to_string())),
        ("Format".to_owned(), Item::Text(format.to_owned())),
    ];
    if explain.timing {
        text = format!("time={:.3} ms  {text}", millis(took));
        fields.insert(0, ("Time".to_owned(), time("", took).item));
    }
    Entry { name: "Serialization".to_owned(), text: Some(text), item: Item::Group(fields) }
}
