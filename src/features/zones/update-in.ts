// SPDX-License-Identifier: Apache-2.0
/**
 * Handles UPDATE (RFC 2136) from clients with a key that the zone allows (RFC 3007).
 *
 * Accepted updates are appended to the journal of the zone in the state folder, as in BIND and
 * Knot. Everything that compiles the master file applies the journal to it
 * (docs/internals/decisions/0013-update-journal.md). The file belongs to the operator and is
 * written only by command. The updates of a zone are handled one after the other.
 *
 * Invariant
 *   D1  NOERROR is sent when the change is stored and served (RFC 2136 §3.5), so the next query
 *       gets it. The journal is written first. So if the zone cannot be compiled now, the client
 *       gets SERVFAIL, and the update is served later. D2 and D3 are in change.ts.
 */
import type { ChangeResult } from "../../control/documents.ts";
import type { WantedZone, ZoneChange } from "../../dataplane/transfer-link.ts";
import { Class, Rcode, Type } from "../../dns/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/names.ts";
import { apexOf } from "../../resource/changes.ts";
import { hasOwnFile } from "../../resource/roles.ts";
import { updatesFinder } from "../../state/updates-file.ts";
import type { ZoneHeader } from "../../table/table-image.ts";
import { servedZone } from "../../table/zone-records.ts";
import { addressOf, askerOf, mayAsk } from "../../threads/transfer/asker.ts";
import type { TransferContext, WantedChanges } from "../../threads/transfer/context.ts";
import type { Asked, Handler } from "../../threads/transfer/requests.ts";
import { type Applied, applyChange, type ChangeRequest, type Journals } from "./change.ts";
import { createServedUpdates } from "./update-served.ts";
import { createUpdateStore } from "./update-store.ts";

/** Extended error "Prohibited" (RFC 8914 §4.19). */
const PROHIBITED = 18;

export interface Updates {
  readonly handle: Handler;
  /** A change that came over the API; resolves when it is served, or refused. */
  change(apex: string, change: ZoneChange): Promise<ChangeResult>;
  /** Writes the updates of a zone to its master file; why not, in words, or null. */
  flush(apex: string): string | null;
  /** What is wanted has changed: what a journal has and the table has not is to be compiled. */
  wanted(changes: WantedChanges): void;
  /** A table was published. */
  published(): void;
  /** A zone could not be compiled. */
  refused(apex: string): void;
}

/** Makes a change and waits until it is served (D1). */
type Carry = (zone: WantedZone, request: ChangeRequest) => Promise<Applied>;

export function createUpdates(context: TransferContext): Updates {
  const store = createUpdateStore(context);
  const served = createServedUpdates(context, store);
  const { table } = context.memory;
  /** Zones that may have a journal of updates. Of all others there is nothing to follow. */
  const changed = new Set<string>();
  const updated = (): readonly WantedZone[] =>
    [...changed].flatMap((apex) => context.zoneOf(apex) ?? []).filter(hasOwnFile);
  /** Those of the zones that are served. */
  const forEachZone = (
    zones: readonly WantedZone[],
    see: (zone: WantedZone, header: ZoneHeader) => void,
  ): void => {
    if (zones.length === 0) return;
    context.watch.read((root) => {
      for (const zone of zones) {
        const header = servedZone(table, root, nameFromText(zone.apex)!);
        if (header !== null) see(zone, header);
      }
    });
  };
  const carry: Carry = (zone, request) => {
    changed.add(zone.apex);
    return carryChange(context, { store, served }, zone, request);
  };
  return {
    handle: createUpdateHandler(context, carry),
    async change(apex, { by, ...change }) {
      const zone = context.zoneOf(apex);
      if (zone === undefined) return unknownZone(context);
      const request = { ...change, prerequisites: [], isStrict: true, by: { by } };
      const { outcome, reason, version } = await carry(zone, request);
      return { outcome, reason, serial: version };
    },
    flush(apex) {
      const zone = context.zoneOf(apex);
      if (zone === undefined) return "the zone does not exist";
      if (!hasOwnFile(zone)) return "the zone has no file of its own";
      return context.watch.read((root) => {
        const header = servedZone(table, root, nameFromText(apex)!);
        if (header === null) return "the zone is not served";
        const isBehind = store.unserved(zone, header) !== null;
        const reason = store.flush(zone, header);
        if (reason === null && isBehind) context.report({ kind: "zone-written", apex });
        return reason;
      });
    },
    wanted({ removed, put }) {
      served.reset();
      const resting = put.filter((zone) => !hasOwnFile(zone)).map(apexOf);
      for (const apex of [...removed, ...resting]) store.close(apex);
      const journalOf = updatesFinder(context.stateFolder);
      for (const zone of put) if (journalOf(zone) !== null) changed.add(zone.apex);
      forEachZone(updated(), served.check);
    },
    published: () =>
      forEachZone(updated(), (zone, header) => {
        store.settleEdit(zone, header);
        served.check(zone, header);
      }),
    refused(apex) {
      served.refused(apex);
      forEachZone(
        updated().filter((zone) => zone.apex === apex),
        served.check,
      );
    },
  };
}

/** Without any zone there is no configuration yet. */
function unknownZone(context: TransferContext): ChangeResult {
  const outcome = context.wanted().zones.length === 0 ? "unavailable" : "refused";
  return { outcome, reason: "the zone does not exist", serial: 0 };
}

async function carryChange(
  context: TransferContext,
  journals: Journals,
  zone: WantedZone,
  request: ChangeRequest,
): Promise<Applied> {
  await journals.store.prepare(zone);
  const applied = applyChange(context, journals, zone, request);
  const { serial } = applied;
  if (serial === null || (await journals.served.served(zone.apex, serial))) return applied;
  context.log.error({ zone: zone.apex, serial }, "an accepted update is not in service yet");
  const reason = "the change was saved, but the zone cannot be compiled at the moment";
  return { rcode: Rcode.SERVFAIL, outcome: "unavailable", serial, version: 0, reason };
}

function createUpdateHandler(context: TransferContext, carry: Carry): Handler {
  return async (asked) => {
    const { message, refuse } = asked;
    const [zoneAsked] = message.questions;
    // RFC 2136 §3.1.1
    const sound = message.questions.length === 1 && zoneAsked!.type === Type.SOA;
    if (!sound || zoneAsked!.class !== Class.IN) {
      await refuse(Rcode.FORMERR);
      return;
    }
    const apex = nameToText(lowerName(zoneAsked!.name));
    const zone = context.zoneOf(apex);
    if (zone === undefined) {
      await refuse(Rcode.NOTAUTH);
      return;
    }
    if (asked.key === null || !mayAsk(context, zone.transfer.allowUpdate, asked)) {
      context.log.info({ zone: apex, from: addressOf(asked) }, "UPDATE refused");
      await refuse(Rcode.REFUSED, PROHIBITED);
      return;
    }
    const { rcode } = await carry(zone, requestOf(context, asked));
    await refuse(rcode);
  };
}

function requestOf(context: TransferContext, asked: Asked): ChangeRequest {
  const { answers, authorities } = asked.message;
  const by = { key: askerOf(context, asked).key, from: addressOf(asked) };
  const any = { serial: null, sets: [], isStrict: false };
  return { ...any, prerequisites: answers, records: authorities, by };
}
