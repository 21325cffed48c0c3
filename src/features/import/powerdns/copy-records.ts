// SPDX-License-Identifier: Apache-2.0
/**
 * Filters the records of a zone for `azimuth import powerdns --into`, which copies zones into a
 * running server. Records for which our API would refuse the whole zone are left out, each with a
 * note.
 */
import { nameFromText } from "../../../dns/protocol/names.ts";
import { Refusal } from "../../../runtime/powerdns/fields.ts";
import { readEdits } from "../../../runtime/powerdns/rrsets.ts";
import { type Effect, note } from "../draft.ts";
import { runsLua, type ZoneSource } from "./access.ts";
import type { ZoneData } from "./client.ts";
import { judgeOmittedRecord, listNamesWithAddresses, SIGNING_TYPES } from "./zone-file.ts";

type SentRRset = ZoneData["rrsets"][number];

const isServed = ({ records }: SentRRset): boolean => records.some(({ disabled }) => !disabled);

/**
 * Returns the record sets to send. Returns null if the zone has no SOA, in which case PowerDNS does
 * not serve it either.
 */
export function listAcceptedRRsets(
  source: ZoneSource,
  zone: string,
  { rrsets, edited_serial: serial }: ZoneData,
): readonly SentRRset[] | null {
  const apex = nameFromText(zone.toLowerCase());
  if (apex === null) return null;

  const context = { source, apex, addressed: listNamesWithAddresses(rrsets) };
  const accepted = rrsets.flatMap((original) => {
    if (SIGNING_TYPES.has(original.type)) return [];
    if (findRefusal(context, original) === null) return [original];
    const rrset = dropRefusedRecords(context, original);
    return rrset.records.length > 0 ? [rrset] : [];
  });

  const served = new Set(accepted.filter(isServed).map(({ type }) => type));
  if (!served.has("SOA")) return null;
  if (served.has("LUA"))
    addNote(
      source,
      "its dynamic records become policies, so its secondaries are refused until you set `transferSteered: flatten`",
    );

  return accepted.map((rrset) =>
    rrset.type === "SOA" && serial ? withSerial(rrset, serial) : rrset,
  );
}

interface ZoneContext {
  readonly source: ZoneSource;
  readonly apex: Uint8Array;
  /** The names that have an enabled A or AAAA record. */
  readonly addressed: ReadonlySet<string>;
}

function addNote({ draft, at, name }: ZoneSource, text: string, effect?: Effect): void {
  note(draft, { ...at, zone: name }, `zone ${name}: ${text}`, effect);
}

/** Tries the records one by one, and leaves out each that would be refused, with a note. */
function dropRefusedRecords(context: ZoneContext, original: SentRRset): SentRRset {
  const { source, apex } = context;
  // Enabled records come first, so that these stay if two records conflict.
  const records = original.records.toSorted((a, b) => Number(a.disabled) - Number(b.disabled));

  let rrset: SentRRset = { ...original, records: [] };
  for (const record of records) {
    const next = { ...rrset, records: [...rrset.records, record] };
    const why = findRefusal(context, next);
    if (why === null) {
      rrset = next;
      continue;
    }

    const isInactive = record.disabled || (original.type === "LUA" && !runsLua(source));
    const effect = judgeOmittedRecord(source, apex, { ...original, disabled: isInactive });
    addNote(source, `a record of ${original.name} ${original.type} is left out: ${why}`, effect);
  }
  return rrset;
}

/** Returns the reason why the API would refuse the record set, or null. */
function findRefusal({ apex, addressed }: ZoneContext, rrset: SentRRset): string | null {
  const isNeedlessAlias = rrset.type === "ALIAS" && isServed(rrset) && addressed.has(rrset.name);
  return isNeedlessAlias ? "the name has addresses of its own" : findParseError(rrset, apex);
}

function findParseError(rrset: SentRRset, apex: Uint8Array): string | null {
  try {
    Array.from(readEdits([rrset], apex, true));
    return null;
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return error.message.replace(/^rrsets\S* /, "");
  }
}

/** Replaces the stored serial. With SOA-EDIT, secondaries have seen a different one. */
function withSerial(soa: SentRRset, serial: number): SentRRset {
  const records = soa.records.map((record) => ({
    ...record,
    content: record.content.replace(/ \d+ /, ` ${serial} `),
  }));
  return { ...soa, records };
}
