//! Planted bugs of change streams, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against N2: the numbers of a cell depend on where the window began.
    NumberByWindow,
    /// Against N3: a window is called resolved before its transactions are handed out.
    ResolveAhead,
    /// Against N1: a reader that goes on inside of a cell skips the rest of it.
    ResumeAtNextCell,
    /// Against N4: all rows of a window are read with the catalog of its start.
    CatalogOfWindow,
}
