// SPDX-License-Identifier: Apache-2.0
/**
 * The only way in which records change, for UPDATE, the API and ACME, on a single server and in a cluster:
 *
 *   ask what the zone is served from ─► prepare ─► store ─► wait until it is served everywhere
 *
 * Invariants
 *   C1  "done" means that the change is durable, and served by every server that can be reached
 *       (RFC 2136 §3.5). This also holds for a request that finds nothing to change.
 *   C2  A refusal is also based on the latest version of the zone. Either a transaction with its reads was
 *       committed, or the store of this server was confirmed to be up to date.
 *   C3  The changes of a zone are made in the order of their arrival. Those that arrive while others are
 *       being stored share the next transaction.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { reasonOf } from "../../../base/common/reason.ts";
import {
  COUNTER_UPDATE_APPENDED,
  COUNTER_UPDATE_FAILED,
  COUNTER_UPDATE_FOLDED,
} from "../../../base/layout/gen/counters.ts";
import { pauseAfterConflicts } from "../../../base/system/attempts.ts";
import { estimateChange } from "../../../base/system/budget/estimates.ts";
import { findRefusal, SMALL_NEED } from "../../../base/system/budget/room.ts";
import { orderChange, withWork } from "../../../base/system/budget/work.ts";
import { Class, Rcode } from "../../../dns/protocol/iana.ts";
import { type ResourceRecord } from "../../../dns/protocol/message.ts";
import { measureVolume } from "../../../dns/zone/volume.ts";
import type { WantedZone } from "../../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext } from "../../../runtime/threads/transfer/context.ts";
import { TooLarge } from "../../../runtime/threads/transfer/store-log.ts";
import type { StoredChange, Unserved } from "../../../state/store/progress.ts";
import type { Result } from "../../../state/store/transaction.ts";
import { zoneScope } from "../../../state/store/zone-rows.ts";
import { isPrimary, isSecondary } from "../../../steering/resource/roles.ts";
import { type Prepared, type PreparedChanges, prepareTransaction } from "./prepare.ts";
import { type Applied, type ChangeRequest, refuseChange } from "./request.ts";

export interface Commits {
  /** Resolves when the change is served, or refused. Never rejects. */
  commit(apex: string, request: ChangeRequest): Promise<Applied>;
  /**
   * Runs `work` while no change of the zone is being stored. `work` may call `settle`, which
   * commits an empty change and so stores a pending rebase. A rebase adapts the rows in the store
   * to an edited zone file (P3 in prepare.ts).
   */
  alone<T>(apex: string, work: (settle: () => Promise<Applied>) => Promise<T>): Promise<T>;
}

interface WaitingRequest {
  readonly request: ChangeRequest;
  readonly resolve: (applied: Applied) => void;
}

type Job = () => Promise<void>;

type Queue = (WaitingRequest | Job)[];

interface StoredBatch {
  /** One for each request. */
  readonly results: readonly Applied[];
  /**
   * The version of the store that must be served before the client gets the outcome "done". Null if
   * there is nothing to wait for: storing has failed, or the zone has no rows.
   */
  readonly made: StoredChange | null;
}

const REQUESTS_MAX = 256;
/** The most RRsets and records in one transaction, unless a single request has more. */
const RECORDS_MAX = 2000;
/** After conflicts, a change is prepared again for this long. Milliseconds. */
const CONFLICTS_MS_MAX = 10_000;

/**
 * The empty change of `settle`. `pin` writes the served serial to the store, if the zone has no
 * rows yet.
 */
const NO_CHANGE: ChangeRequest = {
  serial: null,
  sets: [],
  records: [],
  prerequisites: [],
  isStrict: false,
  by: {},
  pin: true,
};

export function createCommits(context: TransferContext): Commits {
  /** By apex. A zone has a queue only while `drain` works on it. */
  const queues = new Map<string, Queue>();

  const drain = async (apex: string, queue: Queue): Promise<void> => {
    // Requests that arrive in the same turn of the event loop share a transaction.
    await nextTurn();
    while (queue.length > 0) {
      if (typeof queue[0] === "function") await (queue.shift() as Job)();
      else await commitBatch(context, apex, takeBatch(queue));
      await nextTurn();
    }
    queues.delete(apex);
  };

  const enqueue = (apex: string, item: WaitingRequest | Job): void => {
    const queue = queues.get(apex) ?? [];
    queue.push(item);
    if (!queues.has(apex)) void drain(apex, queue);
    queues.set(apex, queue);
  };

  return {
    commit: (apex, request) =>
      commitWithinBudget(
        apex,
        request,
        () => new Promise((resolve) => enqueue(apex, { request, resolve })),
      ),
    alone(apex, work) {
      const settle = async () => (await storeOrRefuse(context, apex, [NO_CHANGE])).results[0]!;
      return new Promise((resolve, reject) =>
        enqueue(apex, () => work(settle).then(resolve, reject)),
      );
    },
  };
}

/**
 * Refuses a change before it is stored if the server lacks the memory to serve it. A small deletion
 * is always made.
 */
async function commitWithinBudget(
  apex: string,
  request: ChangeRequest,
  commit: () => Promise<Applied>,
): Promise<Applied> {
  const { sets, records } = request;
  const volume = measureVolume([
    ...sets,
    ...records.map((record) => ({ ...record, rdatas: [record.rdata] })),
  ]);
  const order = orderChange(apex, estimateChange(volume));

  const addsRecords = sets.some(({ rdatas }) => rdatas.length > 0) || records.some(isAddition);
  if (!addsRecords && order.need < SMALL_NEED) return commit();

  const { rebuildNeed, ...first } = await withWork(order, commit).catch(refuseForMemory);
  if (rebuildNeed === undefined) return first;

  // Other work or garbage may have had the memory for the rebuild. The budget waits for both.
  const { rebuildNeed: _, ...second } = await withWork(
    orderChange(apex, rebuildNeed),
    commit,
  ).catch(
    (error): Applied => (findRefusal(error)?.kind === "shortage" ? first : refuseForMemory(error)),
  );
  return second;
}

function refuseForMemory(error: unknown): Applied {
  const reason = `nothing has changed, because ${reasonOf(error)}`;
  return findRefusal(error)?.kind === "busy"
    ? refuseChange(Rcode.SERVFAIL, reason, "unavailable")
    : refuseChange(Rcode.REFUSED, reason);
}

const isAddition = (record: ResourceRecord): boolean => record.class === Class.IN;

function takeBatch(queue: Queue): WaitingRequest[] {
  const batch: WaitingRequest[] = [];
  let recordCount = 0;
  while (batch.length < REQUESTS_MAX && typeof queue[0] === "object") {
    const { sets, records, also } = queue[0].request;
    recordCount += sets.length + records.length;
    if (batch.length > 0 && recordCount > RECORDS_MAX) break;

    batch.push(queue.shift() as WaitingRequest);
    // `also` holds other rows of the store that are written with this request. A later request of
    // the same transaction would not see them.
    if (also !== undefined) break;
  }
  return batch;
}

/** Resolves when the batch is stored, so that the next batch need not wait until this one is served. */
async function commitBatch(
  context: TransferContext,
  apex: string,
  batch: WaitingRequest[],
): Promise<void> {
  const requests = batch.map(({ request }) => request);
  const { results, made } = await storeOrRefuse(context, apex, requests);

  let served: Promise<readonly Unserved[]> | undefined;
  for (const [i, { request, resolve }] of batch.entries()) {
    const result = results[i]!;
    if (result.isChange) reportChange(context, apex, request, result);

    // A pin only stores the serial that is already served, so it need not wait.
    const isOnlyPin = request.pin === true && !result.isChange;
    const mustBeServed = result.outcome === "done" && !request.dryRun && !isOnlyPin;
    if (made !== null && mustBeServed) {
      served ??= awaitServed(context, apex, made);
      void served.then((unserved) => resolve(withUnserved(result, unserved)));
    } else resolve(result);
  }
}

function reportChange(
  context: TransferContext,
  apex: string,
  request: ChangeRequest,
  { serial, warnings, aliases, repointed }: Applied,
): void {
  context.count(COUNTER_UPDATE_APPENDED);
  context.log.info({ zone: apex, serial, ...request.by, warnings }, "zone updated");

  // `aliases` has the names that no longer resolve, which ALIAS records may point to. `repointed`
  // has the names whose CNAME or ALIAS has changed.
  if (aliases) context.report({ kind: "names-ended", apex, aliases });
  // If the steering changes with the records, the control thread would still review the old steering.
  if (repointed && request.steered === undefined)
    context.report({ kind: "repointed", apex, names: repointed });
}

/** Never rejects: a failure becomes the refusal of all requests. */
async function storeOrRefuse(
  context: TransferContext,
  apex: string,
  requests: readonly ChangeRequest[],
): Promise<StoredBatch> {
  const refuseAll = (refusal: Applied): StoredBatch => ({
    results: requests.map(() => refusal),
    made: null,
  });
  const zone = context.zoneOf(apex);
  if (zone === undefined || !isPrimary(zone)) return refuseAll(refuseNonPrimary(context, zone));

  try {
    return await storeWithRetries(context, apex, requests);
  } catch (error) {
    const reason = reasonOf(error);
    if (error instanceof TooLarge) return refuseAll(refuseChange(Rcode.REFUSED, reason));

    const failedCount = requests.filter(({ pin }) => !pin).length;
    context.count(COUNTER_UPDATE_FAILED, failedCount);
    if (failedCount > 0)
      context.log.warn({ zone: apex, reason }, "a change of records could not be stored");
    return refuseAll(refuseChange(Rcode.SERVFAIL, reason, "unavailable"));
  }
}

function refuseNonPrimary(context: TransferContext, zone: WantedZone | undefined): Applied {
  if (zone === undefined) {
    // A server without any zone has not loaded its configuration yet, so the client may try again.
    const outcome = context.wanted().zones.length === 0 ? "unavailable" : "refused";
    return refuseChange(Rcode.NOTAUTH, "the zone does not exist", outcome);
  }
  return isSecondary(zone)
    ? refuseChange(
        Rcode.REFUSED,
        "the zone is received from a primary server: change its records there",
      )
    : refuseChange(Rcode.SERVFAIL, "the zone has no data", "unavailable");
}

/**
 * Prepares and submits the transaction until it is committed. A claim or a rebase (see prepare.ts)
 * is a transaction of its own, after which the changes are prepared again. The loop ends when the
 * changes are committed, when they write nothing and the store is known to be up to date, or after
 * the deadline. It then rejects with a message for the client.
 */
async function storeWithRetries(
  context: TransferContext,
  apex: string,
  requests: readonly ChangeRequest[],
): Promise<StoredBatch> {
  const { storeLog } = context;
  let deadline = performance.now() + CONFLICTS_MS_MAX;
  // `storeLog.confirm` has run, so this server's store has every change that any server had
  // acknowledged.
  let isConfirmed = false;

  for (let tries = 0; ; tries += 1) {
    const basis = (await context.basisOf(apex)) ?? "the control thread was restarted: try again";
    const zone = context.zoneOf(apex);
    if (typeof basis === "string") throw new Error(basis);
    if (zone === undefined) throw new Error("the zone was removed");

    const prepared = prepareTransaction(context, zone, basis, requests);
    if (prepared.kind === "behind") {
      // `trouble` is the reason why the latest rows cannot be served, so another try would not
      // help.
      if (basis.trouble !== undefined) throw new Error(basis.trouble);
    } else if (prepared.transaction.writes.length > 0) {
      const sentAt = performance.now();
      const result = await storeLog.submit(prepared.transaction);
      if (result.kind === "done" && prepared.kind === "changes")
        return finishBatch(apex, prepared, result);
      if (result.kind === "done" && prepared.kind === "rebase") {
        context.count(COUNTER_UPDATE_FOLDED);
        // A large rebase alone can take longer than CONFLICTS_MS_MAX, so its time does not count.
        deadline += performance.now() - sentAt;
      }
    } else if (prepared.kind === "changes") {
      // Nothing is written, so no conflict would reveal that the store of this server is out of
      // date. It has to be confirmed (C2).
      if (isConfirmed) return finishBatch(apex, prepared, null);
      await storeLog.confirm();
      isConfirmed = true;
      // If the confirmation has brought no newer version, the results stand. Otherwise prepare
      // again.
      if (context.store.head().version === prepared.transaction.base)
        return finishBatch(apex, prepared, null);
      continue;
    }

    // Reached after a conflict, a claim or a rebase, or if the served zone is behind the store. At
    // least three tries are made.
    if (tries > 1 && performance.now() > deadline)
      throw new Error(explainTimeout(context, prepared));
    if (tries > 0) await pauseAfterConflicts(tries);
    await storeLog.confirm();
    isConfirmed = true;
  }
}

function explainTimeout({ store }: TransferContext, prepared: Prepared): string {
  if (prepared.kind === "behind")
    return "this server has not loaded earlier changes yet: try again";

  // If the store has not changed, only the revision can have caused the conflict.
  return store.head().version === prepared.transaction.base
    ? "this server has not loaded the revision in force; see `azimuth fleet`"
    : "the change kept conflicting with other changes: try again";
}

/** Gives the results their final serials. `committed` is null if nothing was written. */
function finishBatch(
  apex: string,
  { results, transaction, head }: PreparedChanges,
  committed: (Result & { kind: "done" }) | null,
): StoredBatch {
  const scope = zoneScope(apex);
  const scopes = [...new Set([scope, ...transaction.writes.map((write) => write.scope)])];
  const version = committed?.version ?? head.version;
  const made = version === 0 ? null : { version, scopes };

  const incrementsSerial = transaction.writes.some(
    (write) => write.kind === "increment" && write.scope === scope,
  );
  if (!incrementsSerial) return { results, made };

  // Other servers may have raised the serial meanwhile, so only the store knows the result of each increment.
  let counterIndex = 0;
  const withSerial = (result: Applied): Applied =>
    result.isChange ? { ...result, serial: committed!.counters[counterIndex++]! } : result;
  return { results: results.map(withSerial), made };
}

async function awaitServed(
  { storeLog, log }: TransferContext,
  zone: string,
  made: StoredChange,
): Promise<readonly Unserved[]> {
  const unserved = await storeLog
    .served(made)
    .catch((error) => [{ name: "the other servers", reason: reasonOf(error), isAbsent: false }]);

  for (const { name: server, reason, isAbsent } of unserved) {
    if (!isAbsent) log.error({ zone, server, reason }, "an accepted update is not in service yet");
  }
  return unserved;
}

/**
 * Adds the servers that do not serve the change to its result. An unreachable server is only
 * listed, but a reachable one makes the request fail (C1).
 */
function withUnserved(result: Applied, unserved: readonly Unserved[]): Applied {
  if (unserved.length === 0) return result;

  const failing = unserved.filter(({ isAbsent }) => !isAbsent);
  if (failing.length === 0) return { ...result, unserved };

  const where = failing.map(({ name, reason }) => `${name} (${reason})`).join(", ");
  const reason = `the change was saved, but is not served yet by ${where}`;
  return { ...refuseChange(Rcode.SERVFAIL, reason, "unavailable"), unserved, isSaved: true };
}
