//! Commands that count.

use super::{Context, Replied, Reply};
use crate::bytes::Bytes;

/// `INCRBYFLOAT` computes with this many decimal places: as many as Redis prints.
const PLACES: usize = 17;
/// The number 1 in units of the last decimal place.
const ONE: u128 = 10_u128.pow(PLACES as u32);
/// Decimals are less than 10^21 in size.
const TOO_LARGE: u128 = 10_u128.pow(21) * ONE;
/// A longer text is no number, as in Redis.
const LONGEST_DECIMAL: usize = 5 << 10;

/// Reads an integer as Redis does: without a plus sign, spaces or leading zeros.
#[doc(hidden)]
pub fn integer(text: &[u8]) -> Result<i64, Reply> {
    let is_plain = text.len() <= 20 && matches!(text, [b'0'] | [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..]);
    let number = is_plain.then(|| str::from_utf8(text).ok()?.parse().ok()).flatten();
    number.ok_or_else(|| Reply::error("ERR value is not an integer or out of range"))
}

/// `INCR key`, `DECR key` and `INCRBY key amount`.
pub(super) fn add(on: &mut Context<'_>, key: &Bytes, amount: i64) -> Replied {
    let old = on.keys.get(key).map_or(Ok(0), |item| integer(&item.value))?;
    let new = old.checked_add(amount).ok_or_else(|| Reply::error("ERR increment or decrement would overflow"))?;
    on.keys.update(key, new.to_string().as_str().into());
    Ok(Reply::Integer(new))
}

/// `DECRBY key amount`
pub(super) fn subtract(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    let amount = integer(&words[1])?.checked_neg().ok_or_else(|| Reply::error("ERR decrement would overflow"))?;
    add(on, &words[0], amount)
}

/// `INCRBYFLOAT key amount`. Decimal arithmetic gives the same digits on every processor.
pub(super) fn add_decimal(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    let old = on.keys.get(&words[0]).map_or(Ok(0), |item| decimal(&item.value))?;
    let sum =
        old.checked_add(decimal(&words[1])?).filter(|sum| sum.unsigned_abs() < TOO_LARGE).ok_or_else(too_large)?;
    let (sign, size) = (if sum < 0 { "-" } else { "" }, sum.unsigned_abs());
    let text = format!("{sign}{}.{:0PLACES$}", size / ONE, size % ONE);
    let value = Bytes::from(text.trim_end_matches('0').trim_end_matches('.'));
    on.keys.update(&words[0], value.clone());
    Ok(Reply::Bulk(value))
}

fn too_large() -> Reply {
    Reply::error("ERR the number is out of range: INCRBYFLOAT takes up to 21 digits before the point")
}

/// Reads a number like `-1.5e3`, in units of the last decimal place. Further places are rounded.
fn decimal(text: &[u8]) -> Result<i128, Reply> {
    let invalid = || Reply::error("ERR value is not a valid float");
    let text = Some(text)
        .filter(|text| text.len() < LONGEST_DECIMAL)
        .and_then(|text| str::from_utf8(text).ok())
        .ok_or_else(invalid)?;
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    if ["inf", "infinity"].iter().any(|name| unsigned.eq_ignore_ascii_case(name)) {
        return Err(Reply::error("ERR increment would produce NaN or Infinity"));
    }
    let (number, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let exponent: i16 = exponent.parse().map_err(|_| invalid())?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits = whole.bytes().chain(fraction.bytes());
    if whole.len() + fraction.len() == 0 || !digits.clone().all(|digit| digit.is_ascii_digit()) {
        return Err(invalid());
    }
    let Some(kept) = (whole.len() + PLACES).checked_add_signed(exponent.into()) else { return Ok(0) };
    // With this many more zeros, every number but 0 overflows.
    let kept = kept.min(number.len() + 40);
    let mut digits = digits.map(|digit| i128::from(digit - b'0')).chain(std::iter::repeat(0));
    let size = digits.by_ref().take(kept).try_fold(0_i128, |size, digit| size.checked_mul(10)?.checked_add(digit));
    let size = size.and_then(|size| size.checked_add((digits.next() >= Some(5)).into())).ok_or_else(too_large)?;
    Ok(if text.starts_with('-') { -size } else { size })
}
