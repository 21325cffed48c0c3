// SPDX-License-Identifier: Apache-2.0
/** Leaves out the records of PowerDNS for which our API would refuse their whole zone. Each gets a note. */
import { nameFromText } from "../../../dns/protocol/names.ts";
import { Refusal } from "../../../runtime/powerdns/fields.ts";
import { readEdits } from "../../../runtime/powerdns/rrsets.ts";
import { type Effect, note } from "../draft.ts";
import { runsLua, type ZoneSource } from "./access.ts";
import type { ZoneData } from "./client.ts";
import { addressedNames, effectOfLeaving, SIGNING_TYPES } from "./zone-file.ts";

type SentRRset = ZoneData["rrsets"][number];

const isServed = ({ records }: SentRRset): boolean => records.some(({ disabled }) => !disabled);

/** Null if the zone has no SOA, with which PowerDNS does not serve it either. */
export function acceptedRRsets(
  source: ZoneSource,
  zone: string,
  { rrsets, edited_serial: serial }: ZoneData,
): readonly SentRRset[] | null {
  const apex = nameFromText(zone.toLowerCase());
  if (apex === null) return null;
  const say = (text: string, effect?: Effect): void =>
    note(source.draft, source.at, `zone ${source.name}: ${text}`, effect);
  const addressed = addressedNames(rrsets);
  const whyRefused = (rrset: SentRRset): string | null =>
    rrset.type === "ALIAS" && isServed(rrset) && addressed.has(rrset.name)
      ? "the name has addresses of its own"
      : whyUnreadable(rrset, apex);
  const accepted = rrsets.flatMap((whole) => {
    if (SIGNING_TYPES.has(whole.type)) return [];
    if (whyRefused(whole) === null) return [whole];
    let rrset: SentRRset = { ...whole, records: [] };
    // Of two records that rule each other out, the one that is served stays.
    for (const record of whole.records.toSorted(
      (a, b) => Number(a.disabled) - Number(b.disabled),
    )) {
      const next = { ...rrset, records: [...rrset.records, record] };
      const why = whyRefused(next);
      if (why === null) rrset = next;
      else {
        const isIdle = record.disabled || (whole.type === "LUA" && !runsLua(source));
        const effect = effectOfLeaving(source, apex, { ...whole, disabled: isIdle });
        say(`a record of ${whole.name} ${whole.type} is left out: ${why}`, effect);
      }
    }
    return rrset.records.length > 0 ? [rrset] : [];
  });
  const served = new Set(accepted.filter(isServed).map(({ type }) => type));
  if (!served.has("SOA")) return null;
  if (served.has("LUA"))
    say(
      "its dynamic records become policies, so its secondaries are refused until you set `transferSteered: flatten`",
    );
  return accepted.map((one) => (one.type === "SOA" && serial ? withSerial(one, serial) : one));
}

function whyUnreadable(rrset: SentRRset, apex: Uint8Array): string | null {
  try {
    Array.from(readEdits([rrset], apex, true));
    return null;
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return error.message.replace(/^rrsets\S* /, "");
  }
}

/** With SOA-EDIT, secondaries have seen another serial than the stored one. */
function withSerial(soa: SentRRset, serial: number): SentRRset {
  const records = soa.records.map((one) => ({
    ...one,
    content: one.content.replace(/ \d+ /, ` ${serial} `),
  }));
  return { ...soa, records };
}
