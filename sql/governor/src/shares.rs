//! Weighted max-min fairness: what one pool does not need goes to the others, in proportion to their weights.

/// What a pool asks of the processors.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Claim {
    pub(crate) weight: f64,
    /// In processors; infinite if it would take whatever it gets.
    pub(crate) demand: f64,
}

/// Divides processors among claims.
pub(crate) struct Shares {
    /// What is left for the claims that cannot be met, and the sum of their weights.
    left: f64,
    unmet_weight: f64,
}

impl Shares {
    pub(crate) fn new(processors: f64, mut claims: Vec<Claim>) -> Self {
        claims.sort_by(|one, other| (one.demand / one.weight).total_cmp(&(other.demand / other.weight)));
        let mut shares = Self { left: processors, unmet_weight: claims.iter().map(|claim| claim.weight).sum() };
        for claim in claims {
            if !shares.meets(claim) {
                break;
            }
            shares.left -= claim.demand;
            shares.unmet_weight -= claim.weight;
        }
        shares
    }

    fn meets(&self, claim: Claim) -> bool {
        claim.demand * self.unmet_weight <= self.left * claim.weight && claim.demand.is_finite()
    }

    /// The processors that one of the claims may use: for one that is met, what it would get if it asked for more.
    pub(crate) fn entitlement(&self, claim: Claim) -> f64 {
        match self.meets(claim) {
            true => (self.left + claim.demand) * claim.weight / (self.unmet_weight + claim.weight),
            false => self.left * claim.weight / self.unmet_weight,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANY: f64 = f64::INFINITY;

    fn hundredths<const N: usize>(claims: [(f64, f64); N]) -> [u32; N] {
        let claims = claims.map(|(weight, demand)| Claim { weight, demand });
        let shares = Shares::new(4.0, claims.to_vec());
        claims.map(|claim| (shares.entitlement(claim) * 100.0).round() as u32)
    }

    #[test]
    fn busy_pools_share_by_weight() {
        assert_eq!(hundredths([(1.0, ANY)]), [400]);
        assert_eq!(hundredths([(1.0, ANY), (1.0, 3.0)]), [200, 200]);
        assert_eq!(hundredths([(1.0, ANY), (9.0, ANY)]), [40, 360]);
    }

    #[test]
    fn what_a_pool_does_not_need_goes_to_the_others_and_it_may_take_it_back() {
        assert_eq!(hundredths([(1.0, ANY), (9.0, 1.0)]), [300, 360]);
        assert_eq!(hundredths([(1.0, ANY), (3.0, ANY), (4.0, 0.0)]), [100, 300, 200]);
        assert_eq!(hundredths([(1.0, 0.5), (1.0, 1.0)]), [300, 350]);
    }
}
