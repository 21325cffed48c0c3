// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the file `data` of tinydns (tinydns-data of djbdns 1.05), and the lines of its usual patches: `3`
 * and `6` for IPv6, `S` for SRV. One file has all zones of a server, so the records of one zone are picked out.
 */
import { Type, typeText } from "../protocol/iana.ts";
import {
  escapeOf,
  type PlainRecord,
  type PlainRecords,
  quoted,
  type RecordNote,
  recordText,
  Unreadable,
} from "./records.ts";

/** The defaults of tinydns-data. Seconds. */
const [TTL_NS, TTL_POSITIVE, TTL_NEGATIVE] = [259_200, 86_400, 2560];
/** Its serial is the time of the file, which is not known here. */
const SOA_NUMBERS = ["1", "16384", "2048", "1048576", "2560"];
/** tinydns cuts a text into strings of this size. */
const STRING_SIZE = 127;
/** The TAI64 label of the start of 1970. */
const TAI_EPOCH = 2n ** 62n + 10n;

/** By the first character of a line: the index of its TTL, which its timestamp and location follow. */
const TTL_FIELD: Readonly<Record<string, number>> = { ".": 3, "&": 3, "@": 4, ":": 3, S: 6, Z: 8 };

const DISABLED = "Left out, because they are disabled";
const LOCATED = "Left out, because only clients in one location got them";
const TIMING_NOTES = {
  valid: null,
  untimely: "Left out, because their timestamp says that they are not yet valid, or have expired",
  expiring: "Imported without the expiry time in their timestamp",
} as const;
const NO_ADDRESS = "Left out, as tinydns does, because they have no valid address";
const SRV_ORDER =
  "The numbers of these SRV records are read as port, weight, priority. Check them: some builds of tinydns swap the last two";
const OF_CHILD = "Left out, because they belong to a zone below this one. Import that too";

type Made = Omit<PlainRecord, "ttl"> & { readonly ttl?: number };

/** `apex`: null for the records of all zones. */
export function* tinydnsRecords(
  text: string,
  encoding: "utf8" | "latin1",
  apex: string | null,
): Generator<void, PlainRecords> {
  // From here on each character is an octet.
  const lines = Buffer.from(text, encoding).toString("latin1").split("\n");
  const everywhere = lines.map((line) => /^%([^:\s]+):?\s*$/.exec(line)?.[1]).find(Boolean);
  const records: PlainRecord[] = [];
  const notes: RecordNote[] = [];
  const soas = new Set<string>();
  let others = 0;
  for (const [i, whole] of lines.entries()) {
    yield;
    const line = whole.trimEnd();
    if (/^([#%]|$)/.test(line)) continue;
    const [kind, fields] = [line[0]!, line.slice(1).split(":")];
    const made = recordsOf(kind === "-" ? "+" : kind, fields);
    if (made === null)
      throw new Unreadable(
        `is a tinydns data file, but its line ${i + 1} is truncated or of an unknown kind`,
      );
    const [ttl = "", stamp = "", location = ""] = fields.slice(TTL_FIELD[kind] ?? 2);
    const isLocal = location !== "" && location !== everywhere;
    const timing = readTiming(ttl, stamp);
    const isKept = kind !== "-" && !isLocal && timing !== "untimely";
    const reason = kind === "-" ? DISABLED : isLocal ? LOCATED : TIMING_NOTES[timing];
    if (made.length === 0 && isIn(nameOf(fields[0]), apex))
      notes.push({ reason: NO_ADDRESS, record: line });
    for (const one of made) {
      if (!isIn(one.name, apex)) others += 1;
      else if (reason !== null) notes.push({ reason, record: recordText(one) });
      if (!isIn(one.name, apex) || !isKept) continue;
      if (one.type === "SOA" && soas.has(one.name)) continue;
      if (one.type === "SOA") soas.add(one.name);
      if (kind === "S" && (fields[4] || "0") !== (fields[5] || "0") && one.type === "SRV")
        notes.push({ reason: SRV_ORDER, record: recordText(one) });
      const usual = ".&".includes(kind) ? TTL_NS : kind === "Z" ? TTL_NEGATIVE : TTL_POSITIVE;
      const own = timing === "expiring" ? 3600 : Number(/^\d+/.exec(ttl)?.[0] ?? usual);
      records.push({ ttl: own, ...one });
    }
  }
  if (others > 0) notes.push({ reason: `Records of other zones are left out: ${others}` });
  return apex === null ? { records, notes } : withoutChildren({ records, notes }, apex, soas);
}

/** Null for a line that is not understood. */
function recordsOf(kind: string, fields: readonly string[]): Made[] | null {
  const [fqdn, first = "", second = "", third = ""] = fields;
  const name = nameOf(fqdn);
  const host = (infix: string) =>
    nameOf(second.includes(".") ? second : `${second}.${infix}.${fqdn}`);
  const address = (owner: string): Made[] =>
    /^\d+\.\d+\.\d+\.\d+$/.test(first) ? [{ name: owner, type: "A", data: first }] : [];
  const pointer = (parts: string[], tree: string): Made => {
    return { name: `${parts.reverse().join(".")}.${tree}.arpa.`, type: "PTR", data: name };
  };
  if (fields.length < 2 && !".&@Z".includes(kind)) return null;
  switch (kind) {
    case "Z": {
      const numbers = SOA_NUMBERS.map((usual, i) => fields[3 + i] || usual).join(" ");
      return [{ name, type: "SOA", data: `${nameOf(first)} ${nameOf(second)} ${numbers}` }];
    }
    case ".": {
      const data = `${host("ns")} ${nameOf(`hostmaster.${fqdn}`)} ${SOA_NUMBERS.join(" ")}`;
      return [{ name, type: "SOA", ttl: TTL_NEGATIVE, data }, ...recordsOf("&", fields)!];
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
      return address(name).flatMap((one) => [one, pointer(first.split("."), "in-addr")]);
    case "3":
    case "6": {
      if (!/^[\da-f]{32}$/i.test(first)) return [];
      const own = { name, type: "AAAA", data: first.match(/.{4}/g)!.join(":") };
      return kind === "3" ? [own] : [own, pointer([...first.toLowerCase()], "ip6")];
    }
    case "C":
    case "^":
      return [{ name, type: kind === "C" ? "CNAME" : "PTR", data: nameOf(first) }];
    case "'":
      return [{ name, type: "TXT", data: quoted(octetsOf(first), STRING_SIZE) }];
    case ":": {
      if (!/^\d{1,5}$/.test(first) || Number(first) === Type.SOA) return null;
      const octets = octetsOf(second);
      const data = `\\# ${octets.length} ${octets.toString("hex")}`;
      return [{ name, type: typeText(Number(first)), data }];
    }
    default:
      return null;
  }
}

function octetsOf(field: string): Buffer {
  const plain = field.replace(/\\([0-7]{1,3}|.)/gs, (_, what: string) =>
    /^[0-7]/.test(what) ? String.fromCharCode(Number.parseInt(what, 8) & 0xff) : what,
  );
  return Buffer.from(plain, "latin1");
}

/** Absolute, in lower case. Empty labels do not count. */
function nameOf(field = ""): string {
  const labels = (field.match(/(?:\\.|[^.])+/gs) ?? []).map((label) =>
    octetsOf(label)
      .toString("latin1")
      .replace(/[^\w*/-]/g, (char) => escapeOf(char.charCodeAt(0))),
  );
  return `${labels.join(".").toLowerCase()}.`;
}

const isIn = (name: string, apex: string | null): boolean =>
  apex === null || apex === "." || name === apex || name.endsWith(`.${apex}`);

/** With a TTL of 0 the timestamp is the end of a record, and otherwise its start. */
function readTiming(ttl: string, stamp: string): keyof typeof TIMING_NOTES {
  if (!/^[\da-f]{16}$/.test(stamp) || /^0+$/.test(stamp)) return "valid";
  const isPast = BigInt(`0x${stamp}`) - TAI_EPOCH < Date.now() / 1000;
  if (ttl === "0") return isPast ? "untimely" : "expiring";
  return isPast ? "valid" : "untimely";
}

/** Of a zone below the apex only its delegation stays. */
function withoutChildren(all: PlainRecords, apex: string, soas: ReadonlySet<string>): PlainRecords {
  const servers = new Set(all.records.flatMap(({ type, data }) => (type === "NS" ? data : [])));
  const isOfChild = ({ name, type }: PlainRecord): boolean => {
    if ((type === "A" || type === "AAAA") && servers.has(name)) return false;
    const isDelegation = type === "NS" || type === "DS";
    // A longer name is refused later.
    for (let at = name.slice(-1024); at.length > apex.length; at = at.slice(at.indexOf(".") + 1))
      if (soas.has(at) && !(at === name && isDelegation)) return true;
    return false;
  };
  const { own = [], child = [] } = Object.groupBy(all.records, (one) =>
    isOfChild(one) ? "child" : "own",
  );
  const notes = child.map((one) => ({ reason: OF_CHILD, record: recordText(one) }));
  return { records: own, notes: [...all.notes, ...notes] };
}
