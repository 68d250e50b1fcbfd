//! Words by their affixes, in the notations that affix files have.

use super::*;

const WORDS: &str = "book/GJUS\nbooking/SB\nfoot/ZS\nfootball/Z\nball/SZ\\\nclub/Z\nsky/A\n";
const OLDER: &str = "compoundwords controlled Z\nprefixes\nflag *B:\n  . > RE # again\nflag U:\n  . > UN\nsuffixes\n\
                     flag *J:\n [^E] > INGS\nflag *G:\n [^E] > ING\nflag *S:\n [^SXZHY] > S\n\
                     flag *A:\n [^AEIOU]Y > -Y,IES\nflag ~\\\\:\n [^Y] > Y\n";
const NEWER: &str = "COMPOUNDFLAG Z\nONLYINCOMPOUND L\nPFX B Y 1\nPFX B 0 re .\nPFX U N 1\nPFX U 0 un .\nSFX J Y 1\n\
                     SFX J 0 INGS [^E]\nSFX G Y 1\nSFX G 0 ING [^E]\nSFX S Y 1\nSFX S 0 S [^SXZHY]\nSFX A Y 1\n\
                     SFX A Y IES [^AEIOU]Y\nSFX \\ N 1\nSFX \\ 0 Y/L [^Y]\n";

fn texts(dictionary: &Ispell, word: &str) -> Vec<String> {
    dictionary.normals(word).into_iter().map(|normal| normal.text).collect()
}

#[test]
fn words_lose_the_affixes_that_they_may_have() {
    for affixes in [OLDER, NEWER] {
        let dictionary = Ispell::read(WORDS, affixes).expect("good files");
        for (word, forms) in [
            ("Skies", &["sky"][..]),
            ("bookings", &["booking", "book"]),
            ("rebookings", &["booking", "book"]),
            ("rebook", &[]),
            ("unbooking", &["book"]),
            ("footclub", &["foot", "club"]),
            ("footballclub", &["foot", "ball", "club", "football", "club"]),
            ("ballyclub", &["ball", "club"]),
            ("footballs", &["foot", "ball"]),
            ("bally", &[]),
        ] {
            assert_eq!(texts(&dictionary, word), forms, "{word}");
        }
    }
}

#[test]
fn flags_may_have_other_forms() {
    let affixes = "FLAG num\nCOMPOUNDFLAG 101\nSFX 303 Y 1\nSFX 303 0 s [^s]\n";
    let dictionary = Ispell::read("foot/101,303\nball/303,101\n", affixes).expect("good files");
    assert_eq!(texts(&dictionary, "footballs"), ["foot", "ball"]);
    assert!(Ispell::read("foot/x", affixes).is_err());
    let aliases = "FLAG long\nAF 1\nAF sS\nSFX sS Y 1\nSFX sS 0 s .\n";
    assert_eq!(texts(&Ispell::read("foot/1", aliases).expect("good files"), "foots"), ["foot"]);
    assert!(Ispell::read("foot/2", aliases).is_err());
    assert!(Ispell::read("foot", "suffixes\nSFX S Y 1\n").is_err());
}
