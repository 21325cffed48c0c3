// SPDX-License-Identifier: Apache-2.0
/**
 * Converts domain names and TTLs between what users type and what the API takes. Every `zone`
 * argument has its final dot.
 */

export interface InputError {
  readonly wrong: string;
}

const LABEL = /(?:\\.|[^.\\])+/gs;
const NAME = /^(?:(?:\\.|[^.\\\s])+\.)+$/s;
const LABEL_SIZE_MAX = 63;

const splitLabels = (name: string): readonly string[] => name.match(LABEL) ?? [];
const isAbsolute = (name: string): boolean => /(?:^|[^\\])(?:\\\\)*\.$/.test(name);

/** Returns the labels of a name before the zone's name; null for a name outside the zone. */
function findRelativeLabels(name: string, zone: string): readonly string[] | null {
  const labels = splitLabels(name);
  const relativeCount = labels.length - splitLabels(zone).length;
  const isInside =
    relativeCount >= 0 && `${labels.slice(relativeCount).join(".").toLowerCase()}.` === zone;
  return isInside ? labels.slice(0, relativeCount) : null;
}

function toPunycode(text: string): string {
  return text.replace(LABEL, (label) => {
    if (!/\P{ASCII}/u.test(label) || /[/?#@:\\]/.test(label)) return label;
    return URL.canParse(`http://${label}.a`)
      ? new URL(`http://${label}.a`).host.slice(0, -2)
      : label;
  });
}

function checkName(name: string): string | InputError {
  if (name === ".") return name;
  if (/^\w+:\/\//.test(name)) return { wrong: "Write the name alone, not a URL." };
  if (/[;"()]/.test(name.replace(/\\./gs, "")))
    return { wrong: 'A name cannot contain ; " or brackets.' };
  if (!NAME.test(name)) return { wrong: "A name cannot contain spaces or empty labels." };
  const isLong = (label: string) => label.replace(/\\(\d{3}|.)/gs, "x").length > LABEL_SIZE_MAX;
  return splitLabels(name).some(isLong) ? { wrong: "A label has at most 63 characters." } : name;
}

const appendZone = (name: string, zone: string): string =>
  zone === "." ? `${name}.` : `${name}.${zone}`;

/**
 * Parses the owner name of a record. The zone is appended, unless the name ends in the zone or in a
 * dot.
 */
export function parseTypedOwner(typed: string, zone: string): string | InputError {
  const name = toPunycode(typed.trim()).toLowerCase();
  if (name === "" || name === "@") return zone;
  if (isAbsolute(name)) return checkName(name);

  const relativeLabels = findRelativeLabels(name, zone);
  // In a top-level zone such as `org`, the bare word `org` means `org.org.`, not the apex.
  const endsInZone =
    relativeLabels !== null && (relativeLabels.length > 0 || splitLabels(zone).length > 1);
  return checkName(endsInZone ? `${name}.` : appendZone(name, zone));
}

/**
 * Parses a name in the data of a record. Such names usually point to another zone, so only a single
 * label is taken as relative.
 */
export function parseTypedTarget(typed: string, zone: string): string | InputError {
  const name = toPunycode(typed.trim());
  if (name === "@") return zone;
  if (isAbsolute(name)) return checkName(name);
  if (/^[\d.]+$|:.*:/.test(name)) return { wrong: "This must be a name, not an address." };
  return checkName(splitLabels(name).length > 1 ? `${name}.` : appendZone(name, zone));
}

/** The shortest text that `parseTypedOwner` reads as this name. */
export function shortName(name: string, zone: string): string {
  const relative = findRelativeLabels(name, zone)?.join(".") ?? name;
  return relative === "" ? "@" : parseTypedOwner(relative, zone) === name ? relative : name;
}

/** The first labels of `unicode`, as many as `short` has. */
export function shortUnicode(unicode: string, short: string): string {
  return splitLabels(unicode).slice(0, splitLabels(short).length).join(".");
}

const UNITS = { w: 604_800, d: 86_400, h: 3600, m: 60, s: 1 } as const;
/** The largest TTL (RFC 2181 §8). */
const SECS_MAX = 2 ** 31 - 1;

/** Parses a duration such as `300`, `5m`, `1h 30m` or `2 days`. */
export function parseTypedSeconds(typed: string): number | InputError {
  const text = typed.trim().toLowerCase();
  const part =
    /(\d+)\s*(w(?:eeks?)?|d(?:ays?)?|h(?:ours?)?|m(?:in(?:ute)?s?)?|s(?:ec(?:ond)?s?)?|$)\s*/g;
  if (text === "" || text.replace(part, "") !== "")
    return { wrong: "Write seconds, or a time such as 5m, 1h or 1d." };

  const secs = [...text.matchAll(part)].reduce(
    (sum, [, count, unit]) => sum + Number(count) * UNITS[(unit![0] ?? "s") as keyof typeof UNITS],
    0,
  );
  return secs > SECS_MAX ? { wrong: "This is too long: at most 68 years." } : secs;
}

/** Formats a duration exactly, so that it parses back to the same value: `1h 30m`. */
export function secondsText(secs: number): string {
  const parts: string[] = [];
  let rest = secs;
  for (const [unit, size] of Object.entries(UNITS).slice(1)) {
    if (rest >= size) parts.push(`${Math.floor(rest / size)}${unit}`);
    rest %= size;
  }
  return parts.join(" ") || "0s";
}
