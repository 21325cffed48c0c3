// SPDX-License-Identifier: Apache-2.0
/** Names and times as people write them, and as the API wants them. A zone has its final dot. */

/** Why a text cannot be read. */
export interface Wrong {
  readonly wrong: string;
}

const LABEL = /(?:\\.|[^.\\])+/gs;
const NAME = /^(?:(?:\\.|[^.\\\s])+\.)+$/s;
const LABEL_SIZE_MAX = 63;

const labelsOf = (name: string): readonly string[] => name.match(LABEL) ?? [];
const isAbsolute = (name: string): boolean => /(?:^|[^\\])(?:\\\\)*\.$/.test(name);

/** The labels in front of the zone; null for a name outside of it. */
function labelsIn(name: string, zone: string): readonly string[] | null {
  const labels = labelsOf(name);
  const own = labels.length - labelsOf(zone).length;
  const isInside = own >= 0 && `${labels.slice(own).join(".").toLowerCase()}.` === zone;
  return isInside ? labels.slice(0, own) : null;
}

function punycode(text: string): string {
  return text.replace(LABEL, (label) => {
    if (!/\P{ASCII}/u.test(label) || /[/?#@:\\]/.test(label)) return label;
    return URL.canParse(`http://${label}.a`)
      ? new URL(`http://${label}.a`).host.slice(0, -2)
      : label;
  });
}

function checked(name: string): string | Wrong {
  if (name === ".") return name;
  if (/^\w+:\/\//.test(name)) return { wrong: "Write the name alone, not a URL." };
  if (/[;"()]/.test(name.replace(/\\./gs, "")))
    return { wrong: 'A name cannot contain ; " or brackets.' };
  if (!NAME.test(name)) return { wrong: "A name cannot contain spaces or empty labels." };
  const isLong = (label: string) => label.replace(/\\(\d{3}|.)/gs, "x").length > LABEL_SIZE_MAX;
  return labelsOf(name).some(isLong) ? { wrong: "A label has at most 63 characters." } : name;
}

const below = (name: string, zone: string): string =>
  zone === "." ? `${name}.` : `${name}.${zone}`;

/** The zone is appended, unless the name ends in it or in a dot. */
export function ownerName(typed: string, zone: string): string | Wrong {
  const name = punycode(typed.trim()).toLowerCase();
  if (name === "" || name === "@") return zone;
  if (isAbsolute(name)) return checked(name);
  const own = labelsIn(name, zone);
  // In the zone `org`, that word alone is a name below it.
  const isWhole = own !== null && (own.length > 0 || labelsOf(zone).length > 1);
  return checked(isWhole ? `${name}.` : below(name, zone));
}

/** A name in the data of a record. It mostly leads to another zone, so only a single label is relative. */
export function targetName(typed: string, zone: string): string | Wrong {
  const name = punycode(typed.trim());
  if (name === "@") return zone;
  if (isAbsolute(name)) return checked(name);
  if (/^[\d.]+$|:.*:/.test(name)) return { wrong: "This must be a name, not an address." };
  return checked(labelsOf(name).length > 1 ? `${name}.` : below(name, zone));
}

/** The shortest text that `ownerName` reads as this name. */
export function shortName(name: string, zone: string): string {
  const own = labelsIn(name, zone)?.join(".") ?? name;
  return own === "" ? "@" : ownerName(own, zone) === name ? own : name;
}

/** The first labels of `unicode`, as many as `short` has. */
export function shortUnicode(unicode: string, short: string): string {
  return labelsOf(unicode).slice(0, labelsOf(short).length).join(".");
}

const UNITS = { w: 604_800, d: 86_400, h: 3600, m: 60, s: 1 } as const;
/** RFC 2181 §8. */
const SECS_MAX = 2 ** 31 - 1;

/** `300`, `5m`, `1h 30m`, `2 days`. */
export function secondsOf(typed: string): number | Wrong {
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

/** Exact, so that it can be read again: `1h 30m`. */
export function secondsText(secs: number): string {
  const parts: string[] = [];
  let rest = secs;
  for (const [unit, size] of Object.entries(UNITS).slice(1)) {
    if (rest >= size) parts.push(`${Math.floor(rest / size)}${unit}`);
    rest %= size;
  }
  return parts.join(" ") || "0s";
}
