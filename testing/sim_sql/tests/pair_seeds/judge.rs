//! Whether a play with a fault has come out as one without may, or as if a transaction that has to be retried had not been there.

use crate::{
    operations::{Pair, Step},
    play::{Ending, Played, SETVAL, Stage, Transcript},
};

/// The plays of a pair without a fault.
pub(crate) struct Reference {
    /// For each boundary at which the second transaction begins, the one after the first's end included.
    both: Vec<Played>,
    only_first: Played,
    only_second: Played,
    neither: Played,
    /// A sequence keeps what an aborted transaction has done to it. So these are plays in which one that sets it rolls back, and for
    /// each of the two whether it commits.
    rolled_back: Vec<(Played, [bool; 2])>,
}

/// The transaction with ROLLBACK for its end, if it sets the sequence.
fn rolled_back(steps: &[Step]) -> Option<Vec<Step>> {
    let setting = steps.iter().position(|step| step.iter().any(|text| text == SETVAL))?;
    Some([&steps[..=setting], &[vec!["ROLLBACK".to_owned()]]].concat())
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
        let neither = play((&[], &[]), 0).await;
        let (undone, mut plays) = ((rolled_back(first), rolled_back(second)), Vec::new());
        if let Some(first) = &undone.0 {
            for boundary in [0, first.len()] {
                plays.push((play((first, second), boundary).await, [false, true]));
            }
            plays.push((play((first, &[]), 0).await, [false, false]));
        }
        if let Some(second) = &undone.1 {
            for boundary in [0, first.len()] {
                plays.push((play((first, second), boundary).await, [true, false]));
            }
            plays.push((play((&[], second), 0).await, [false, false]));
        }
        Self { both, only_first, only_second, neither, rolled_back: plays }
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
            || allows(&self.neither, false, false)
            || self.rolled_back.iter().any(|(known, counts)| allows(known, counts[0], counts[1]));
        is_allowed.then_some(()).ok_or("no order gives this")
    }
}

impl Transcript {
    fn may_be(&self, known: &Self) -> bool {
        self == known || (self.ending == Ending::Unknown && known.answers.starts_with(&self.answers))
    }

    fn may_have_vanished(&self) -> bool {
        matches!(self.ending, Ending::Retry | Ending::Unknown)
    }
}
