//! [`TraceParent`]: the `traceparent` of W3C Trace Context.

/// A span of a client's trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TraceParent {
    /// The trace. Never 0.
    pub trace_id: u128,
    /// The span. Never 0.
    pub span_id: u64,
    /// The client records this trace.
    pub sampled: bool,
}

impl TraceParent {
    /// Parses `VERSION-TRACE-SPAN-FLAGS`, in lower-case hexadecimal digits.
    pub fn parse(text: &str) -> Option<TraceParent> {
        let mut fields = text.split('-');
        let mut next = |digits: usize| {
            let is_hex = |field: &&str| field.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
            let field = fields.next().filter(|field| field.len() == digits).filter(is_hex)?;
            u128::from_str_radix(field, 16).ok()
        };
        let (version, trace_id, span_id, flags) = (next(2)?, next(32)?, next(16)?, next(2)?);
        // Later versions may have more fields.
        let is_whole = version != 0 || fields.next().is_none();
        let parent = TraceParent { trace_id, span_id: span_id as u64, sampled: flags & 1 == 1 };
        (version != 0xff && is_whole && trace_id != 0 && span_id != 0).then_some(parent)
    }

    /// The first one among the words of a text.
    pub fn find(text: &str) -> Option<TraceParent> {
        text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-').find_map(TraceParent::parse)
    }
}
