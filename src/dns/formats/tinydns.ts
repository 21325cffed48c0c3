// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the `data` file of tinydns (tinydns-data of djbdns 1.05) to plain records. The first
 * character of a line gives its kind, and colons separate its fields. The kinds of the usual
 * patches are read too: `3` and `6` for IPv6, `S` for SRV. One file holds all zones of a server, so
 * the records of one zone are picked out.
 */
import { Type, typeText } from "../protocol/iana.ts";
import {
  octetsToQuotedStrings,
  octetToEscape,
  type PlainRecord,
  type PlainRecords,
  type RecordNote,
  recordText,
  Unreadable,
} from "./records.ts";

/** The defaults of tinydns-data. Seconds. */
const [TTL_NS, TTL_POSITIVE, TTL_NEGATIVE] = [259_200, 86_400, 2560];
/**
 * The default SOA serial and timers. tinydns takes the serial from the file's time, which is not
 * known here.
 */
const SOA_NUMBERS = ["1", "16384", "2048", "1048576", "2560"];
/** tinydns cuts a text into strings of this size. */
const STRING_SIZE = 127;
/** The TAI64 label of the start of 1970. */
const TAI_EPOCH = 2n ** 62n + 10n;

/**
 * The index of the TTL field by kind of line; 2 for the other kinds. The timestamp and the location
 * follow it.
 */
const TTL_FIELD: Readonly<Record<string, number>> = { ".": 3, "&": 3, "@": 4, ":": 3, S: 6, Z: 8 };

/** The reasons of notes, which tell the user what was left out or changed. */
const DISABLED = "Left out, because they are disabled";
/** The reason of the note for a line with a location. */
const LOCATED = "Left out, because only clients in one location got them";
const TIMING_NOTES = {
  valid: null,
  untimely: "Left out, because their timestamp says that they are not yet valid, or have expired",
  expiring: "Imported without the expiry time in their timestamp",
} as const;
const NO_ADDRESS = "Left out, as tinydns does, because they have no valid address";
const SRV_ORDER =
  "The numbers of these SRV records are read as port, weight, priority. Check them: some builds of tinydns swap the last two";
const WILDCARD = "Unlike in tinydns, these wildcards do not cover the names below one that exists";
const OF_CHILD = "Left out, because they belong to a zone below this one. Import that too";

/** A record that a line produces. Without `ttl` it gets the TTL of the line. */
type LineRecord = Omit<PlainRecord, "ttl"> & { readonly ttl?: number };

/** Reads the records of the zone `apex`, or of all zones if it is null. Yields before each line. */
export function* readTinydnsRecords(
  text: string,
  encoding: "utf8" | "latin1",
  apex: string | null,
): Generator<void, PlainRecords> {
  // From here on each character is an octet.
  const lines = Buffer.from(text, encoding).toString("latin1").split("\n");
  // A location (`%xx`) without an address prefix matches all clients.
  const catchAllLocation = lines.map((line) => /^%([^:\s]+):?\s*$/.exec(line)?.[1]).find(Boolean);
  const conversion: Conversion = {
    apex,
    catchAllLocation,
    records: [],
    notes: [],
    soaOwners: new Set(),
    outOfZoneCount: 0,
  };

  for (const [i, rawLine] of lines.entries()) {
    yield;
    const line = rawLine.trimEnd();
    const isDataLine = !/^([#%]|$)/.test(line);
    if (isDataLine) convertLine(conversion, line, i + 1);
  }

  const { records, notes, soaOwners, outOfZoneCount } = conversion;
  for (const record of records)
    if (record.name.startsWith("*.")) notes.push({ reason: WILDCARD, record: recordText(record) });
  if (outOfZoneCount > 0)
    notes.push({
      reason: `Records of other zones are left out: ${outOfZoneCount}`,
      isHarmless: true,
    });
  return apex === null ? { records, notes } : removeChildZones({ records, notes }, apex, soaOwners);
}

/** The settings of a conversion, and its results so far. */
interface Conversion {
  readonly apex: string | null;
  /** The name of the location that matches all clients, if the file defines one. */
  readonly catchAllLocation: string | undefined;
  readonly records: PlainRecord[];
  readonly notes: RecordNote[];
  /** The names that have an SOA so far. Those below the apex are child zones. */
  readonly soaOwners: Set<string>;
  outOfZoneCount: number;
}

/** Adds the records and notes of one line. Throws if the line is not understood. */
function convertLine(conversion: Conversion, line: string, lineNumber: number): void {
  const { apex, catchAllLocation, records, notes, soaOwners } = conversion;
  const [kind, fields] = [line[0]!, line.slice(1).split(":")];
  const lineRecords = parseLine(kind === "-" ? "+" : kind, fields);
  if (lineRecords === null)
    throw new Unreadable(
      `is a tinydns data file, but its line ${lineNumber} is truncated or of an unknown kind`,
    );

  const { ttl, isKept, reason } = readLineOptions(kind, fields, catchAllLocation);
  // Fields 4 and 5 are weight and priority. Their order matters only if they differ.
  const hasAmbiguousSrvOrder = kind === "S" && (fields[4] || "0") !== (fields[5] || "0");
  if (lineRecords.length === 0 && isInZone(fieldToName(fields[0]), apex))
    notes.push({ reason: NO_ADDRESS, record: line, isHarmless: true });

  for (const record of lineRecords) {
    if (!isInZone(record.name, apex)) {
      conversion.outOfZoneCount += 1;
      continue;
    }
    if (reason !== null)
      notes.push({ reason, record: recordText(record), isHarmless: reason === DISABLED });
    if (!isKept) continue;

    // Only the first SOA of a name counts.
    if (record.type === "SOA" && soaOwners.has(record.name)) continue;
    if (record.type === "SOA") soaOwners.add(record.name);

    if (hasAmbiguousSrvOrder && record.type === "SRV")
      notes.push({ reason: SRV_ORDER, record: recordText(record) });
    records.push({ ttl, ...record });
  }
}

interface LineOptions {
  readonly ttl: number;
  /** Whether the records of the line are imported. */
  readonly isKept: boolean;
  /** The note for each of its records, if any. */
  readonly reason: string | null;
}

/** Reads the TTL, timestamp and location that end a line. The kind `-` is a disabled `+`. */
function readLineOptions(
  kind: string,
  fields: readonly string[],
  catchAllLocation: string | undefined,
): LineOptions {
  const [ttlText = "", stamp = "", location = ""] = fields.slice(TTL_FIELD[kind] ?? 2);
  const timing = readTiming(ttlText, stamp);
  // A line with an expiry time has the TTL 0, which is not meant as a TTL, and gets an hour.
  const ttl =
    timing === "expiring" ? 3600 : Number(/^\d+/.exec(ttlText)?.[0] ?? findDefaultTtl(kind));

  if (kind === "-") return { ttl, isKept: false, reason: DISABLED };
  const isForOneLocation = location !== "" && location !== catchAllLocation;
  if (isForOneLocation) return { ttl, isKept: false, reason: LOCATED };
  return { ttl, isKept: timing !== "untimely", reason: TIMING_NOTES[timing] };
}

function findDefaultTtl(kind: string): number {
  if (".&".includes(kind)) return TTL_NS;
  return kind === "Z" ? TTL_NEGATIVE : TTL_POSITIVE;
}

/**
 * Returns the records of one line, or null if the line is not understood. A line with an invalid
 * address gives no address record. The kinds: `Z` SOA; `.` SOA, NS and A; `&` NS and A; `@` MX and
 * A; `S` SRV and A; `+` A; `=` A and PTR; `3` AAAA; `6` AAAA and PTR; `C` CNAME; `^` PTR; `'` TXT;
 * `:` any type by number.
 */
function parseLine(kind: string, fields: readonly string[]): LineRecord[] | null {
  // In a line that names a server (`.`, `&`, `@`, `S`), `first` is its address, `second` its name,
  // and `third` the preference of MX or the port of SRV.
  const [fqdn, first = "", second = "", third = ""] = fields;
  const name = fieldToName(fqdn);
  // A server name without a dot is short: `a` with the infix `ns` stands for `a.ns.fqdn`.
  const host = (infix: string) =>
    fieldToName(second.includes(".") ? second : `${second}.${infix}.${fqdn}`);
  const address = (owner: string): LineRecord[] =>
    /^\d+\.\d+\.\d+\.\d+$/.test(first) ? [{ name: owner, type: "A", data: first }] : [];
  const pointer = (parts: string[], tree: string): LineRecord => {
    return { name: `${parts.reverse().join(".")}.${tree}.arpa.`, type: "PTR", data: name };
  };

  // Only these four kinds have a default for every field after the name.
  if (fields.length < 2 && !".&@Z".includes(kind)) return null;
  switch (kind) {
    case "Z": {
      const numbers = SOA_NUMBERS.map((defaultValue, i) => fields[3 + i] || defaultValue).join(" ");
      return [
        { name, type: "SOA", data: `${fieldToName(first)} ${fieldToName(second)} ${numbers}` },
      ];
    }
    case ".": {
      const data = `${host("ns")} ${fieldToName(`hostmaster.${fqdn}`)} ${SOA_NUMBERS.join(" ")}`;
      return [{ name, type: "SOA", ttl: TTL_NEGATIVE, data }, ...parseLine("&", fields)!];
    }
    case "&":
      return [{ name, type: "NS", data: host("ns") }, ...address(host("ns"))];
    case "@":
      return [{ name, type: "MX", data: `${third || 0} ${host("mx")}` }, ...address(host("mx"))];
    case "S": {
      const data = `${fields[5] || 0} ${fields[4] || 0} ${third || 0} ${host("srv")}`;
      return [{ name, type: "SRV", data }, ...address(host("srv"))];
    }
    case "+":
      return address(name);
    case "=":
      return address(name).flatMap((record) => [record, pointer(first.split("."), "in-addr")]);
    case "3":
    case "6": {
      if (!/^[\da-f]{32}$/i.test(first)) return [];
      const aaaa = { name, type: "AAAA", data: first.match(/.{4}/g)!.join(":") };
      return kind === "3" ? [aaaa] : [aaaa, pointer([...first.toLowerCase()], "ip6")];
    }
    case "C":
    case "^":
      return [{ name, type: kind === "C" ? "CNAME" : "PTR", data: fieldToName(first) }];
    case "'":
      return [
        { name, type: "TXT", data: octetsToQuotedStrings(unescapeField(first), STRING_SIZE) },
      ];
    case ":": {
      if (!/^\d{1,5}$/.test(first) || Number(first) === Type.SOA) return null;
      const octets = unescapeField(second);
      const data = `\\# ${octets.length} ${octets.toString("hex")}`;
      return [{ name, type: typeText(Number(first)), data }];
    }
    default:
      return null;
  }
}

/** Resolves the escapes of tinydns: up to three octal digits, or a single character. */
function unescapeField(field: string): Buffer {
  const plain = field.replace(/\\([0-7]{1,3}|.)/gs, (_, escaped: string) =>
    /^[0-7]/.test(escaped) ? String.fromCharCode(Number.parseInt(escaped, 8) & 0xff) : escaped,
  );
  return Buffer.from(plain, "latin1");
}

/** Converts a field to an absolute name in lower case. Empty labels are dropped. */
function fieldToName(field = ""): string {
  const labels = (field.match(/(?:\\.|[^.])+/gs) ?? []).map((label) =>
    unescapeField(label)
      .toString("latin1")
      .replace(/[^\w*/-]/g, (char) => octetToEscape(char.charCodeAt(0))),
  );
  return `${labels.join(".").toLowerCase()}.`;
}

const isInZone = (name: string, apex: string | null): boolean =>
  apex === null || apex === "." || name === apex || name.endsWith(`.${apex}`);

/**
 * Checks a line's timestamp. With a TTL of 0 it is the time when the record expires, and otherwise
 * the time when it becomes valid.
 */
function readTiming(ttl: string, stamp: string): keyof typeof TIMING_NOTES {
  if (!/^[\da-f]{16}$/.test(stamp) || /^0+$/.test(stamp)) return "valid";
  const isPast = BigInt(`0x${stamp}`) - TAI_EPOCH < Date.now() / 1000;
  if (ttl === "0") return isPast ? "untimely" : "expiring";
  return isPast ? "valid" : "untimely";
}

/** Removes the records of child zones, except for their delegation (NS, DS) and glue. */
function removeChildZones(
  all: PlainRecords,
  apex: string,
  soaOwners: ReadonlySet<string>,
): PlainRecords {
  const servers = new Set(all.records.flatMap(({ type, data }) => (type === "NS" ? data : [])));
  // A record belongs to a child zone if its name, or an ancestor below the apex, has an SOA.
  // Excepted are the addresses of name servers, and the NS and DS at the child's apex.
  const isInChildZone = ({ name, type }: PlainRecord): boolean => {
    if ((type === "A" || type === "AAAA") && servers.has(name)) return false;
    const isDelegation = type === "NS" || type === "DS";
    // Only the last 1024 characters are walked. A longer name is invalid, and is refused later.
    for (
      let ancestor = name.slice(-1024);
      ancestor.length > apex.length;
      ancestor = ancestor.slice(ancestor.indexOf(".") + 1)
    )
      if (soaOwners.has(ancestor) && !(ancestor === name && isDelegation)) return true;
    return false;
  };

  const { own = [], child = [] } = Object.groupBy(all.records, (record) =>
    isInChildZone(record) ? "child" : "own",
  );
  const notes = child.map((record) => ({ reason: OF_CHILD, record: recordText(record) }));
  return { records: own, notes: [...all.notes, ...notes] };
}
