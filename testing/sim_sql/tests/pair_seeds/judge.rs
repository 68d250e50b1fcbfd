//! Whether a play with a fault has come out as one without may, or as if a transaction that has to be retried had not been there.

use crate::{
    operations::Pair,
    play::{Ending, Played, Stage, Transcript},
};

/// The plays of a pair without a fault.
pub(crate) struct Reference {
    /// For each boundary at which the second transaction begins, the one after the first's end included.
    both: Vec<Played>,
    only_first: Played,
    only_second: Played,
    neither: Played,
}

impl Reference {
    pub(crate) async fn learn(stage: &Stage, pair: &Pair) -> Self {
        let (first, second) = (&pair.first[..], &pair.second[..]);
        let play = |steps, boundary| Box::pin(stage.play(pair, steps, boundary, None));
        let mut both = Vec::new();
        for boundary in 0..=first.len() {
            both.push(play((first, second), boundary).await);
        }
        let (only_first, only_second) = (play((first, &[]), 0).await, play((&[], second), 0).await);
        Self { both, only_first, only_second, neither: play((&[], &[]), 0).await }
    }

    /// Whether the order matters, or one waits for the other.
    pub(crate) fn conflicts(&self) -> bool {
        let is_same = |one: &Played, other: &Played| {
            (&one.first, &one.second, &one.state) == (&other.first, &other.second, &other.state)
        };
        self.both.iter().any(|played| !played.is_second_early || !is_same(played, &self.both[0]))
    }

    pub(crate) fn judge(&self, played: &Played, boundary: usize, is_planned: bool) -> Result<(), &'static str> {
        let calm = &self.both[boundary];
        if is_planned && !played.is_undisturbed() && calm.is_undisturbed() {
            return Err("a planned change has aborted somebody");
        }
        // What was acknowledged comes before what is sent afterwards.
        let both = if played.is_second_early { &self.both[..=boundary] } else { &self.both[boundary..] };
        let (first, second) = (&played.first, &played.second);
        let allows = |known: &Played, first_counts: bool, second_counts: bool| {
            let fits =
                |got: &Transcript, known, counts| if counts { got.may_be(known) } else { got.may_have_vanished() };
            known.state == played.state
                && fits(first, &known.first, first_counts)
                && fits(second, &known.second, second_counts)
        };
        let is_allowed = both.iter().any(|known| allows(known, true, true))
            || allows(&self.only_first, true, false)
            || allows(&self.only_second, false, true)
            || allows(&self.neither, false, false);
        is_allowed.then_some(()).ok_or("no order gives this")
    }
}

impl Transcript {
    fn may_be(&self, known: &Self) -> bool {
        // A sequence keeps what an aborted transaction has done to it.
        let may_count = self.ending == Ending::Unknown || (self.ending == Ending::Retry && self.has_set_sequence);
        self == known || (may_count && known.answers.starts_with(&self.answers))
    }

    fn may_have_vanished(&self) -> bool {
        matches!(self.ending, Ending::Retry | Ending::Unknown)
    }
}
