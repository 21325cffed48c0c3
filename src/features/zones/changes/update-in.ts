// SPDX-License-Identifier: Apache-2.0
/**
 * Handles UPDATE (RFC 2136) from clients with a key that the zone allows (RFC 3007).
 *
 * An update takes the same path as a change by API (commit.ts). NOERROR is sent when it is stored
 * and served (RFC 2136 §3.5). If it is stored but cannot be served yet, the client gets SERVFAIL,
 * and the update is served later.
 */

import { nameWithFollower } from "../../../base/common/follower-text.ts";
import { Class, Rcode, Type } from "../../../dns/protocol/iana.ts";
import type { ResourceRecord } from "../../../dns/protocol/message.ts";
import { lowerName, nameToText } from "../../../dns/protocol/names.ts";
import { soaSerial, soaWithSerial } from "../../../dns/zone/serial.ts";
import { listAliasTargets } from "../../../reconciler/review/aliases.ts";
import { concernsSigning } from "../../../reconciler/review/signed-zones.ts";
import type { ZoneChange } from "../../../runtime/dataplane/zone-change.ts";
import {
  formatSenderAddress,
  identifyRequestSender,
  mayAsk,
} from "../../../runtime/threads/transfer/asker.ts";
import type { TransferContext } from "../../../runtime/threads/transfer/context.ts";
import type { Asked, Handler } from "../../../runtime/threads/transfer/requests.ts";
import { servedZone } from "../../../serving/table/zone-records.ts";
import type { ChangeResult } from "../../../state/documents/documents.ts";
import { type Commits, createCommits } from "./commit.ts";
import { flushZone } from "./flush.ts";
import type { ChangeRequest } from "./request.ts";
import { auditUpdate, createUpdateGuard } from "./update-rights.ts";

/** Extended error "Prohibited" (RFC 8914 §4.19). */
const PROHIBITED = 18;
/** The smallest SOA RDATA: two root names and five 32-bit numbers. */
const SOA_SIZE_MIN = 22;

export interface Updates {
  readonly handle: Handler;
  /** A change that came over the API; resolves when it is served, or refused. */
  change(apex: string, change: ZoneChange): Promise<ChangeResult>;
  /** Writes the updates of a zone to its master file. Returns the reason for a failure, or null. */
  flush(apex: string): Promise<string | null>;
}

export function createUpdates(context: TransferContext): Updates {
  const commits = createCommits(context);
  return {
    handle: createUpdateHandler(context, commits),
    async change(apex, { by, ...change }) {
      const request = { ...change, prerequisites: [], isStrict: true, by: { by } };
      const { rcode: _rcode, isChange: _isChange, ...result } = await commits.commit(apex, request);
      return result;
    },
    flush: (apex) => flushZone(context, commits, apex),
  };
}

function createUpdateHandler(context: TransferContext, { commit }: Commits): Handler {
  return async (asked) => {
    const { message, refuse } = asked;
    const [zoneEntry] = message.questions;
    // The zone section has exactly one entry, of type SOA (RFC 2136 §3.1.1).
    const hasOneSoaEntry = message.questions.length === 1 && zoneEntry!.type === Type.SOA;
    if (!hasOneSoaEntry || zoneEntry!.class !== Class.IN) {
      await refuse(Rcode.FORMERR);
      return;
    }

    const apex = nameToText(lowerName(zoneEntry!.name));
    const zone = context.zoneOf(apex);
    if (zone === undefined) {
      await refuse(Rcode.NOTAUTH);
      return;
    }

    if (asked.key === null || !mayAsk(context, zone.transfer.allowUpdate, asked)) {
      context.log.info({ zone: apex, from: formatSenderAddress(asked) }, "UPDATE refused");
      await refuse(Rcode.REFUSED, PROHIBITED);
      return;
    }

    // A follower forwards the update to its cluster (RFC 2136 §6), whose reply is already signed
    // for the client. Only a follower has `passUpdate`. The `true` of `send` marks the last message
    // of the reply.
    const clusterReply = context.passUpdate && (await context.passUpdate(asked.job.request.octets));
    if (clusterReply) return void (await asked.job.send(clusterReply, true));

    const { guard, mayDeleteDs, reportDenial } = createUpdateGuard(context, asked, apex);
    const { rcode, diff, isChange, isSaved } = await commit(apex, {
      ...buildChangeRequest(context, asked),
      guard,
      mayDeleteDs,
    });

    if (diff && [...diff.removed, ...diff.added].some(concernsSigning))
      context.report({ kind: "updated", apex, targets: listAliasTargets(diff.added) });
    // `job.follower` names the follower that has forwarded the update. `isSaved` means stored, but
    // not served yet. The null says that nothing was denied.
    if (asked.job.follower !== undefined && (isChange || isSaved))
      auditUpdate(context, asked, apex, null);

    // `denial` is the reason why `guard` has refused the update, or null. Despite its name,
    // `refuse` also sends NOERROR.
    const denial = reportDenial();
    await (denial === null ? refuse(rcode) : refuse(Rcode.REFUSED, PROHIBITED, denial));
  };
}

function buildChangeRequest(context: TransferContext, asked: Asked): ChangeRequest {
  // In an UPDATE, the answer section has the prerequisites, and the authority section the changes
  // (RFC 2136 §2).
  const { answers, authorities } = asked.message;
  const by = { key: identifyRequestSender(context, asked).key, from: formatSenderAddress(asked) };
  const author = { by: nameWithFollower(`key ${by.key}`, asked.job.follower) };
  const commonFields = { serial: null, sets: [], isStrict: false, author };
  const toSourceSerial = (record: ResourceRecord) => withSourceSerial(context, record);
  return {
    ...commonFields,
    prerequisites: answers.map(toSourceSerial),
    records: authorities.map(toSourceSerial),
    by,
  };
}

/**
 * Converts the serial in a client's SOA record to that of the unsigned zone. Clients know the
 * served serial, which in a signed zone is higher by `serialOffset`.
 */
function withSourceSerial(
  { watch, memory }: TransferContext,
  record: ResourceRecord,
): ResourceRecord {
  const { owner, type, rdata } = record;
  if (type !== Type.SOA || rdata.length < SOA_SIZE_MIN) return record;

  const offset = watch.read(
    (root) => servedZone(memory.table, root, lowerName(owner))?.signing?.facts.serialOffset,
  );
  if (!offset) return record;

  return {
    ...record,
    rdata: soaWithSerial(Uint8Array.from(rdata), (soaSerial(rdata) - offset) >>> 0),
  };
}
