// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the `rrsets` of a PATCH or PUT of a zone in the PowerDNS API. They replace and delete
 * RRsets in one transaction.
 */

import { attempts } from "../../base/system/attempts.ts";
import { estimateChange } from "../../base/system/budget/estimates.ts";
import { requireWithinLimit } from "../../base/system/budget/room.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { Reply } from "../../runtime/http/problem.ts";
import { nameAuthor } from "../../runtime/http/route.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { listAt, Refusal } from "../../runtime/powerdns/fields.ts";
import { NO_CONTENT } from "../../runtime/powerdns/protocol.ts";
import { DELETION, type Edit, readEdits, typeOf } from "../../runtime/powerdns/rrsets.ts";
import type { ZoneResource } from "../zones/resource.ts";
import { type Call, requireZone } from "./call.ts";
import { readZoneContents } from "./contents.ts";
import { extraKey } from "./extras.ts";
import { describeEditsForAudit, planEdits } from "./plan.ts";
import { findSerialToExceed } from "./serials.ts";

/**
 * The most attempts. A change is planned again if its rows of extras or steering were changed
 * meanwhile.
 */
const TRIES_MAX = 40;

export async function changeRecords(call: Call): Promise<Reply> {
  const zone = requireZone(call);
  const rrsets = listAt((await call.document())["rrsets"], "rrsets");
  if (rrsets === null) throw new Refusal("rrsets: is missing");
  return commitEdits(call, zone, await readChange(zone, rrsets, false));
}

/** A change that can never fit is refused first, because planning it could fill the memory. */
function readChange({ zone }: ZoneResource, rrsets: readonly unknown[], isWholeZone: boolean) {
  requireWithinLimit(estimateChange({ records: rrsets.length, octets: 0 }));
  return finishInSlices(readEdits(rrsets, nameFromText(zone)!, isWholeZone));
}

/** Replaces all RRsets that clients of this API can see with `rrsets`. */
export async function replaceRecords(
  call: Call,
  zone: ZoneResource,
  rrsets: readonly unknown[],
): Promise<void> {
  const requested = await readChange(zone, rrsets, true);
  // The SOA shows that the client means the whole zone.
  if (!requested.some(({ type, records }) => type === Type.SOA && records?.contents.length)) {
    throw new Refusal("rrsets: need a SOA, since they replace all records of the zone");
  }

  const present = await readZoneContents(call.host, zone.zone);
  const edits = new Map<string, Edit>();
  /** Every present RRset is deleted, unless the request has it again. */
  function* collectEdits(): Generator<void> {
    for (const rrset of present.rrsets) {
      yield;
      if (rrset === null) continue;
      const [owner, type] = [nameFromText(rrset.name)!, typeOf(rrset.type)];
      edits.set(extraKey(rrset.name, type), { ...DELETION, owner, type });
    }
    for (const { owner, type, records, comments } of requested) {
      const edit = {
        ...DELETION,
        owner,
        type,
        ...(records && { records }),
        ...(comments && { comments }),
      };
      edits.set(extraKey(nameToText(owner), type), edit);
      yield;
    }
  }

  await finishInSlices(collectEdits());
  await commitEdits(call, zone, [...edits.values()]);
}

async function commitEdits(
  call: Call,
  { zone, serial, attributes }: ZoneResource,
  edits: readonly Edit[],
): Promise<Reply> {
  const { host, zones, request } = call;
  call.audited["rrsets"] = describeEditsForAudit(edits);
  if (edits.length === 0) return NO_CONTENT;

  for await (const _ of attempts({ count: TRIES_MAX })) {
    host.store.poll();
    const { sets, also, steered } = await planEdits(call, zone, edits, false);
    // A change of steered names must raise the serial, for the secondaries that get them flattened
    // into fixed records.
    const serialAbove =
      findSerialToExceed(attributes, serial, new Date()) ?? (steered === null ? null : serial);
    const result = await zones.changeRecords(zone, {
      serial: null,
      sets,
      anySerial: true,
      // octoDNS and external-dns mark their ownership of a delegation with a TXT record below it.
      allowsHidden: true,
      by: nameAuthor(request),
      ...(also.writes.length === 0 ? {} : { also }),
      ...(steered === null ? {} : { steered }),
      ...(serialAbove === null ? {} : { serialAbove }),
    });

    if (result === null) throw new Refusal(`There is no zone ${zone}`, 404);
    if (result.outcome === "done") {
      if (result.warnings) call.audited["warnings"] = result.warnings;
      const headers = { "x-pdns-old-serial": `${serial}`, "x-pdns-new-serial": `${result.serial}` };
      return { ...NO_CONTENT, headers };
    }
    if (!result.isOutdated)
      throw new Refusal(result.reason, result.outcome === "refused" ? 422 : 503);
  }
  throw new Refusal("The change kept conflicting with other changes. Try again.", 503);
}
