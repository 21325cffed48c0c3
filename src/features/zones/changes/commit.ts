// SPDX-License-Identifier: Apache-2.0
/**
 * The one way in which records change, for UPDATE, the API and ACME, on a single server and in a cluster:
 *
 *   ask what the zone is served from ─► prepare ─► store ─► wait until it is served everywhere
 *
 * Invariants
 *   C1  "done" means that the change is durable, and served by every server that can be reached
 *       (RFC 2136 §3.5). That holds for a change that finds its work done already, too.
 *   C2  A refusal, too, is true of the latest version of the zone. Either a transaction with its reads
 *       was made, or the store of this server was confirmed to be up to date.
 *   C3  The changes of a zone are made in the order of their arrival. Those that arrive while others are
 *       stored share the next transaction.
 */
import { setTimeout as pause, setImmediate as turn } from "node:timers/promises";
import { reasonOf } from "../../../base/reason.ts";
import type { WantedZone } from "../../../dataplane/transfer-link.ts";
import { Rcode } from "../../../dns/iana.ts";
import {
  COUNTER_UPDATE_APPENDED,
  COUNTER_UPDATE_FAILED,
  COUNTER_UPDATE_FOLDED,
} from "../../../layout/gen/counters.ts";
import { isPrimary, isSecondary } from "../../../resource/roles.ts";
import type { Made, Unserved } from "../../../store/progress.ts";
import type { Result } from "../../../store/transaction.ts";
import { zoneScope } from "../../../store/zone-rows.ts";
import type { TransferContext } from "../../../threads/transfer/context.ts";
import { TooLarge } from "../../../threads/transfer/store-log.ts";
import { type Applied, type ChangeRequest, refuse } from "./change.ts";
import { type Prepared, type PreparedChanges, prepare } from "./prepare.ts";

export interface Commits {
  /** Resolves when the change is served, or refused. Never rejects. */
  commit(apex: string, request: ChangeRequest): Promise<Applied>;
  /** Runs `work` while no change of the zone is stored. Its `settle` makes an outstanding rebase. */
  alone<T>(apex: string, work: (settle: () => Promise<Applied>) => Promise<T>): Promise<T>;
}

interface Waiting {
  readonly request: ChangeRequest;
  readonly resolve: (applied: Applied) => void;
}

type Job = () => Promise<void>;

/** What came of the requests, and what has to be served for that to be true. */
interface Stored {
  readonly results: readonly Applied[];
  readonly made: Made | null;
}

/** A transaction takes no further request when it has so many, or so many RRsets and records. */
const REQUESTS_MAX = 256;
const RECORDS_MAX = 2000;
/** Changes that meet conflicts are prepared again for so long. Milliseconds. */
const CONFLICTS_MS_MAX = 10_000;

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
  const queues = new Map<string, (Waiting | Job)[]>();
  const run = async (apex: string, queue: (Waiting | Job)[]): Promise<void> => {
    for (await turn(); queue.length > 0; await turn()) {
      if (typeof queue[0] === "function") await (queue.shift() as Job)();
      else await commitAll(context, apex, takeRequests(queue));
    }
    queues.delete(apex);
  };
  const enqueue = (apex: string, item: Waiting | Job): void => {
    const queue = queues.get(apex) ?? [];
    queue.push(item);
    if (!queues.has(apex)) void run(apex, queue);
    queues.set(apex, queue);
  };
  return {
    commit: (apex, request) => new Promise((resolve) => enqueue(apex, { request, resolve })),
    alone(apex, work) {
      const settle = async () => (await storeOrFail(context, apex, [NO_CHANGE])).results[0]!;
      return new Promise((resolve, reject) =>
        enqueue(apex, () => work(settle).then(resolve, reject)),
      );
    },
  };
}

/** Other rows are not read through the changes before, so a request with such rows ends the list. */
function takeRequests(queue: (Waiting | Job)[]): Waiting[] {
  const taken: Waiting[] = [];
  let count = 0;
  while (taken.length < REQUESTS_MAX && typeof queue[0] === "object") {
    const { sets, records, also } = queue[0].request;
    count += sets.length + records.length;
    if (taken.length > 0 && count > RECORDS_MAX) break;
    taken.push(queue.shift() as Waiting);
    if (also !== undefined) break;
  }
  return taken;
}

/** Resolves when they are stored: the next ones need not wait until these are served. */
async function commitAll(context: TransferContext, apex: string, all: Waiting[]): Promise<void> {
  const requests = all.map(({ request }) => request);
  const { results, made } = await storeOrFail(context, apex, requests);
  let served: Promise<readonly Unserved[]> | undefined;
  for (const [i, { request, resolve }] of all.entries()) {
    const result = results[i]!;
    if (result.isChange) {
      context.count(COUNTER_UPDATE_APPENDED);
      context.log.info(
        { zone: apex, serial: result.serial, ...request.by, warnings: result.warnings },
        "zone updated",
      );
      if (result.aliases) context.report({ kind: "names-ended", apex, aliases: result.aliases });
      // Steering that changes with the records is not in force yet.
      if (result.repointed && request.steered === undefined)
        context.report({ kind: "repointed", apex, names: result.repointed });
    }
    const isPin = request.pin === true && !result.isChange;
    if (made === null || result.outcome !== "done" || request.dryRun || isPin) resolve(result);
    else {
      served ??= awaitServed(context, apex, made);
      void served.then((unserved) => resolve(withUnserved(result, unserved)));
    }
  }
}

async function storeOrFail(
  context: TransferContext,
  apex: string,
  requests: readonly ChangeRequest[],
): Promise<Stored> {
  const all = (result: Applied): Stored => ({ results: requests.map(() => result), made: null });
  const zone = context.zoneOf(apex);
  if (zone === undefined || !isPrimary(zone)) return all(whyNoChanges(context, zone));
  try {
    return await store(context, apex, requests);
  } catch (error) {
    const reason = reasonOf(error);
    if (error instanceof TooLarge) return all(refuse(Rcode.REFUSED, reason));
    context.count(COUNTER_UPDATE_FAILED, requests.filter(({ pin }) => !pin).length);
    if (requests.some(({ pin }) => !pin))
      context.log.warn({ zone: apex, reason }, "a change of records could not be stored");
    return all(refuse(Rcode.SERVFAIL, reason, "unavailable"));
  }
}

function whyNoChanges(context: TransferContext, zone: WantedZone | undefined): Applied {
  if (zone === undefined) {
    // Without any zone there is no configuration yet.
    const outcome = context.wanted().zones.length === 0 ? "unavailable" : "refused";
    return refuse(Rcode.NOTAUTH, "the zone does not exist", outcome);
  }
  return isSecondary(zone)
    ? refuse(Rcode.REFUSED, "the zone is received from a primary server")
    : refuse(Rcode.SERVFAIL, "the zone has no data", "unavailable");
}

/** Rejects with a reason for people. */
async function store(
  context: TransferContext,
  apex: string,
  requests: readonly ChangeRequest[],
): Promise<Stored> {
  const { storeLog } = context;
  let until = performance.now() + CONFLICTS_MS_MAX;
  let isConfirmed = false;
  for (let tries = 0; ; tries += 1) {
    const basis = (await context.basisOf(apex)) ?? "the control thread was restarted";
    const zone = context.zoneOf(apex);
    if (typeof basis === "string") throw new Error(basis);
    if (zone === undefined) throw new Error("the zone was removed");
    const prepared = prepare(context, zone, basis, requests);
    if (prepared.kind === "behind") {
      if (basis.trouble !== undefined) throw new Error(basis.trouble);
    } else if (prepared.transaction.writes.length > 0) {
      const sentAt = performance.now();
      const result = await storeLog.submit(prepared.transaction);
      if (result.kind === "done" && prepared.kind === "changes")
        return storedBy(apex, prepared, result);
      if (result.kind === "done" && prepared.kind === "rebase") {
        context.count(COUNTER_UPDATE_FOLDED);
        // A large one takes longer than conflicts may.
        until += performance.now() - sentAt;
      }
    } else if (prepared.kind === "changes") {
      // C2
      if (isConfirmed) return storedBy(apex, prepared, null);
      await storeLog.confirm();
      isConfirmed = true;
      if (context.store.head().version === prepared.transaction.base)
        return storedBy(apex, prepared, null);
      continue;
    }
    if (tries > 1 && performance.now() > until) throw new Error(whyNever(context, prepared));
    // Writers that keep meeting each other spread out.
    if (tries > 0) await pause(Math.random() * Math.min(2 ** tries, 100));
    await storeLog.confirm();
    isConfirmed = true;
  }
}

function whyNever({ store }: TransferContext, prepared: Prepared): string {
  if (prepared.kind === "behind") return "earlier changes are not served here yet";
  // Only the revision conflicts while the store stands still.
  return store.head().version === prepared.transaction.base
    ? "this server has not loaded the revision in force; see `azimuth fleet`"
    : "the change kept conflicting with other changes: try again";
}

/** `done` is null if nothing was written. */
function storedBy(
  apex: string,
  { results, transaction, head }: PreparedChanges,
  done: (Result & { kind: "done" }) | null,
): Stored {
  const scope = zoneScope(apex);
  const scopes = [...new Set([scope, ...transaction.writes.map((write) => write.scope)])];
  const version = done?.version ?? head.version;
  const made = version === 0 ? null : { version, scopes };
  if (!transaction.writes.some((write) => write.kind === "increment" && write.scope === scope)) {
    return { results, made };
  }
  // Other servers may have raised the serial meanwhile.
  let next = 0;
  const withSerial = (result: Applied): Applied =>
    result.isChange ? { ...result, serial: done!.counters[next++]! } : result;
  return { results: results.map(withSerial), made };
}

async function awaitServed(
  { storeLog, log }: TransferContext,
  zone: string,
  made: Made,
): Promise<readonly Unserved[]> {
  const unserved = await storeLog
    .served(made)
    .catch((error) => [{ name: "the other servers", reason: reasonOf(error), isAbsent: false }]);
  for (const { name: server, reason, isAbsent } of unserved) {
    if (!isAbsent) log.error({ zone, server, reason }, "an accepted update is not in service yet");
  }
  return unserved;
}

/** C1 */
function withUnserved(result: Applied, unserved: readonly Unserved[]): Applied {
  if (unserved.length === 0) return result;
  const failing = unserved.filter(({ isAbsent }) => !isAbsent);
  if (failing.length === 0) return { ...result, unserved };
  const where = failing.map(({ name, reason }) => `${name} (${reason})`).join(", ");
  const reason = `the change was saved, but is not served yet by ${where}`;
  return { ...refuse(Rcode.SERVFAIL, reason, "unavailable"), unserved, isSaved: true };
}
