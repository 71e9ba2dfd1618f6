//! The term of a value of inet or cidr: its network.
//!
//! ```text
//!   'n' · family · network, with the host bits zero · prefix length
//! ```
//! The networks inside of one are a span of terms. Those around it are its prefixes.

use datum::builtin::inet::{Network, net};
use datum::{Datum, Result};

use super::{NETWORK, TermOperator, TermQuery};

fn term_of(network: Network) -> Vec<u8> {
    super::term(NETWORK, &network.without_host())
}

pub(super) fn term(value: &Datum) -> Result<Vec<u8>> {
    net(value).map(term_of)
}

pub(super) fn query(operator: TermOperator, operand: &Datum) -> Result<TermQuery> {
    let network = net(operand)?;
    let inside = || TermQuery::Between(term_of(network), term_of(network.last_address()));
    let around = || {
        let terms: Vec<Vec<u8>> = network.prefixes().map(term_of).collect();
        // Prefixes that differ only in their length are neighbours.
        let runs = terms.chunk_by(|a, b| a[..a.len() - 1] == b[..b.len() - 1]);
        runs.map(|run| TermQuery::Between(run[0].clone(), run[run.len() - 1].clone())).collect::<Vec<_>>()
    };
    Ok(match operator {
        TermOperator::Compare(_) => TermQuery::term(term_of(network)),
        TermOperator::ContainedIn => inside(),
        TermOperator::Contains => TermQuery::Or(around()),
        TermOperator::Overlaps => TermQuery::Or(around().into_iter().chain([inside()]).collect()),
        _ => TermQuery::All,
    })
}
