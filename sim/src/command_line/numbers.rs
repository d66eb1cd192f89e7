//! Numbers and durations, formatted for people.

use std::time::Duration;

/// Formats `1234567` as `1,234,567`.
#[must_use]
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Formats a number with what it counts: `1 run`, `2,000 runs`.
#[must_use]
pub fn counted(number: u64, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", grouped(number))
}

/// Formats `total / count` with one decimal, rounded down. A `count` of 0 is treated as 1.
#[must_use]
pub fn average(total: u64, count: u64) -> String {
    let tenths = u128::from(total) * 10 / u128::from(count.max(1));
    format!("{}.{}", tenths / 10, tenths % 10)
}

/// The rate per second, rounded down, if `count` things happened in `time`.
#[must_use]
pub fn per_second(count: u64, time: Duration) -> u64 {
    u64::try_from(u128::from(count) * 1_000_000_000 / time.as_nanos().max(1)).unwrap_or(u64::MAX)
}

/// Formats a duration in its two largest units: `2 h 5 min`. Below one minute, in seconds with one decimal: `1.2 s`.
#[must_use]
pub fn readable(time: Duration) -> String {
    let seconds = time.as_secs();
    match seconds {
        0..60 => format!("{seconds}.{} s", time.subsec_millis() / 100),
        60..3600 => format!("{} min {} s", seconds / 60, seconds % 60),
        3600..86400 => format!("{} h {} min", seconds / 3600, seconds / 60 % 60),
        _ => format!("{} {} h", counted(seconds / 86400, "day"), seconds / 3600 % 24),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_are_grouped_by_thousands() {
        assert_eq!(["0", "999", "1,000", "1,234,567"].map(String::from), [0, 999, 1000, 1_234_567].map(grouped));
    }

    #[test]
    fn one_is_singular_and_all_else_plural() {
        assert_eq!([0, 1, 1000].map(|number| counted(number, "run")), ["0 runs", "1 run", "1,000 runs"]);
    }

    #[test]
    fn durations_have_two_units() {
        assert_eq!(readable(Duration::from_millis(1_250)), "1.2 s");
        assert_eq!(readable(Duration::from_secs(61)), "1 min 1 s");
        assert_eq!(readable(Duration::from_secs(90_000)), "1 day 1 h");
    }

    #[test]
    fn nothing_is_divided_by_zero() {
        assert_eq!(per_second(5, Duration::ZERO), 5_000_000_000);
        assert_eq!(average(1, 0), "1.0");
        assert_eq!(average(7, 2), "3.5");
    }
}
