//! Validation and normalization of user names and passwords.

use icu_normalizer::ComposingNormalizerBorrowed;

use base::UserId;

/// The length of a name, in characters.
const NAME: std::ops::RangeInclusive<usize> = 3..=64;

/// The length of a password, in bytes. bcrypt ignores the rest.
const PASSWORD: std::ops::RangeInclusive<usize> = 8..=72;

/// Normalizes a password, for hashing and comparison: OpaqueString of RFC 8265, which has plain
/// spaces and composed characters (Unicode NFC).
pub(super) fn normalize_password(password: &str) -> String {
    // No normal form is so much shorter that this could become a valid password.
    if password.len() > 16 * PASSWORD.end() {
        return password.to_owned();
    }
    let space = |character| match character {
        '\u{a0}' | '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' | '\u{3000}' => ' ',
        other => other,
    };
    let spaced: String = password.chars().map(space).collect();
    ComposingNormalizerBorrowed::new_nfc().normalize(&spaced).into_owned()
}

/// Why a user name is invalid; `None` if it is valid.
pub(super) fn name_problem(name: &str) -> Option<&'static str> {
    let fine = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    if !NAME.contains(&name.len()) {
        return Some("must have 3 to 64 characters");
    }
    if name.parse::<UserId>().is_ok() {
        return Some("must not look like a user id");
    }
    (!name.bytes().all(fine)).then_some("may only contain letters, digits, \".\", \"_\" and \"-\"")
}

/// Why a password is invalid for a user of this name; `None` if it is valid. Never quotes it.
pub(super) fn password_problem(password: &str, name: &str) -> Option<&'static str> {
    let password = normalize_password(password);
    if !PASSWORD.contains(&password.len()) {
        return Some("must have 8 to 72 bytes");
    }
    if password.contains('\0') {
        return Some("must not contain a zero byte");
    }
    password.eq_ignore_ascii_case(name).then_some("must not be the user name")
}

/// The form in which names are compared: they are case-insensitive.
pub(super) fn fold_name(name: &str) -> String {
    name.to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_have_three_to_sixty_four_plain_characters() {
        for name in ["ann", "Ann.B_c-9", &"a".repeat(64)] {
            assert_eq!(name_problem(name), None, "{name}");
        }
        for name in ["", "ab", "a b c", "ann!", "änn", "ann\n", &"a".repeat(65)] {
            assert!(name_problem(name).is_some(), "{name:?}");
        }
    }

    #[test]
    fn passwords_have_eight_to_seventy_two_bytes_and_are_not_the_name() {
        for password in ["12345678", "pässwörd", &"x".repeat(72)] {
            assert_eq!(password_problem(password, "ann"), None, "{password}");
        }
        for password in
            ["", "1234567", &"x".repeat(73), &"ä".repeat(37), "annabell", "AnnaBell", "1234\x005678"]
        {
            assert!(password_problem(password, "annabell").is_some(), "{password:?}");
        }
    }
}
