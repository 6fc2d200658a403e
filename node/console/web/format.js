// Numbers, times and keys as text.

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, notation: "compact" });

export const count = (n) => whole.format(n);
export const compact = (n) => short.format(n);
export const rate = (n) => (n > 0 && n < 0.1 ? "<0.1" : compact(Math.round(n * 10) / 10));
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;
export const clock = (ms) => new Date(ms).toLocaleTimeString("en-GB");

// names lists the first few names and counts the rest.
export function names(all, most = 4) {
  const shown = all.length > most ? [...all.slice(0, most - 1), `${all.length - most + 1} more`] : all;
  return new Intl.ListFormat("en-GB").format(shown);
}

export function bytes(n) {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, n)) / 3));
  return `${Number((n / 1024 ** power).toPrecision(3))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export function latency(us) {
  if (us === undefined) return "–";
  const [per, unit] = us < 995 ? [1, "µs"] : us < 995e3 ? [1e3, "ms"] : [1e6, "s"];
  return `${Number((us / per).toPrecision(2))} ${unit}`;
}

export function duration(ms) {
  const [per, unit] = ms < 120e3 ? [1e3, "s"] : ms < 7200e3 ? [60e3, "min"] : ms < 172800e3 ? [3600e3, "h"] : [86400e3, "days"];
  return `${count(ms / per)} ${unit}`;
}

// decode accepts base64 and base64url, and encode returns the latter.
export const decode = (text) => Uint8Array.from(atob(text.replaceAll("-", "+").replaceAll("_", "/")), (c) => c.charCodeAt(0));
export const encode = (data) => btoa(String.fromCharCode(...data)).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");

// key64 returns the key of a row that has either key or key64.
export const key64 = (row) => row.key64 ?? encode(new TextEncoder().encode(row.key));

// utf8 returns data as text, or undefined if it is not UTF-8. If data is cut short, so may its last character be.
export function utf8(data, cut = false) {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(data, { stream: cut });
  } catch {
    return undefined;
  }
}

export const hex = (byte) => byte.toString(16).padStart(2, "0");

// visible escapes the characters that would be invisible or would reorder their neighbours.
export const visible = (text) => text.replace(/[\p{Cc}\p{Cf}]/gu, (c) => `\\u{${hex(c.codePointAt(0))}}`);

// keyText shows a key that is given in base64url.
export function keyText(key) {
  const data = decode(key);
  const text = utf8(data);
  if (text !== undefined) return visible(text);
  return Array.from(data, (b) => (b >= 32 && b < 127 ? String.fromCharCode(b) : `\\x${hex(b)}`)).join("");
}
