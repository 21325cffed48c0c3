// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the rows of ACME challenges from the store, and changes them together with their records. A
 * change that conflicts with that of another server is repeated. The invariants are listed in
 * service.ts.
 */
import { setTimeout as pause } from "node:timers/promises";
import { listAbsent } from "../../base/common/absent-text.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { attempts } from "../../base/system/attempts.ts";
import type { ResourceRecord } from "../../dns/protocol/message.ts";
import type { StoreChanges } from "../../reconciler/desired/store.ts";
import { listChangedTypes } from "../../reconciler/live-review/rollout.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { createTurns } from "../../runtime/http/turns.ts";
import type { ChallengeReply, ChallengeStatus } from "../../state/documents/documents.ts";
import {
  CHALLENGE_SCOPE,
  type Challenge,
  challengeKeyPrefix,
  challengeRowKey,
  decodeChallenge,
  deleteChallenge,
  planChallengeRemoval,
} from "../../state/store/challenge-rows.ts";
import { checkChangeServed } from "../../state/store/progress.ts";
import type { Write } from "../../state/store/transaction.ts";
import { zoneScope } from "../../state/store/zone-rows.ts";
import type { Expiries } from "./expiries.ts";

/** A change that conflicts with those of other servers is retried for this long. Milliseconds. */
const CONFLICTS_MS_MAX = 20_000;
const POLL_MS = 10;

export interface AcmeState {
  readonly host: Host;
  /** The rows of the store by key, as of `host.store.head()`. */
  readonly rows: Map<string, Challenge>;
  /**
   * Runs the changes of one zone one after the other, so that those of this server do not conflict.
   */
  readonly inTurn: ReturnType<typeof createTurns>;
  readonly expiries: Expiries;
}

/** One attempt at a change, based on the store version `base`. It returns null after a conflict. */
type Attempt = (base: number) => Promise<ChallengeReply | null>;

/** Applies changes of the store to `rows`. With null it reads all rows again. */
export function readRows({ host, rows, expiries }: AcmeState, changes: StoreChanges): void {
  if (changes === null) rows.clear();
  try {
    for (const { scope, key, value } of changes ?? host.store.reader.list(CHALLENGE_SCOPE)) {
      if (scope !== CHALLENGE_SCOPE) continue;
      const challenge = value && decodeChallenge(value);
      if (challenge === null) rows.delete(key);
      else rows.set(key, challenge);
    }
  } catch (error) {
    host.log.error({ reason: reasonOf(error) }, "the challenges cannot be read");
    return;
  }

  if (changes?.some(({ scope }) => scope === CHALLENGE_SCOPE) ?? true) expiries.follow(rows);
}

export function endChallenge(
  state: AcmeState,
  target: Challenge,
  by: string,
  isDue: (challenge: Challenge) => boolean,
): Promise<ChallengeReply> {
  const missing = { challenge: { ...challengeToStatus(target), missing: true } } as const;
  return retryOnConflict(state, target.zone, async (base) => {
    const challenge = state.rows.get(challengeRowKey(target));
    if (challenge === undefined || !isDue(challenge)) return missing;

    const others = [...state.rows.values()].filter(
      (other) => other !== challenge && other.zone === target.zone,
    );
    const reply = await commitChange(state, challenge, {
      base,
      by,
      ...planChallengeRemoval(challenge, others),
    });
    if (reply === null || "challenge" in reply || reply.outcome !== "refused") return reply;

    const fields = { ...challengeToStatus(challenge), reason: reply.refusal };
    state.host.log.warn(fields, "the record of a challenge cannot be removed");
    return deleteRowOnly(state, challenge);
  });
}

/**
 * Deletes only the row, for a zone that is gone or accepts no changes. In a cluster the transaction
 * requires this server's revision, so that the other servers agree on that state of the zone.
 */
async function deleteRowOnly({ host }: AcmeState, challenge: Challenge): Promise<ChallengeReply> {
  const { revision = 0 } = host.configuration.state.loaded;
  const deletion = { reads: [], writes: [deleteChallenge(challenge)] };
  const transaction = host.data.node.cluster ? { ...deletion, revision } : deletion;
  const result = await host.store.commit(() => ({ transaction }));
  if (result.kind === "unavailable") throw new Error(result.reason);
  return { challenge: challengeToStatus(challenge) };
}

interface Change {
  /** The version of the store on which the change was planned. */
  readonly base: number;
  /** The author, for the log. */
  readonly by: string;
  /** The records to add or remove, as in an UPDATE. */
  readonly records: readonly ResourceRecord[];
  readonly writes: readonly Write[];
}

/**
 * Changes the records and the row in one transaction (A1), which reads all challenges of the zone
 * (A2). Returns null after a conflict.
 */
export async function commitChange(
  { host }: AcmeState,
  challenge: Challenge,
  { base, by, records, writes }: Change,
): ReturnType<Attempt> {
  const { zone } = challenge;
  const also = {
    base,
    reads: [{ scope: CHALLENGE_SCOPE, prefix: challengeKeyPrefix(zone) }],
    writes,
  };
  const result = await host.transfer.change(zone, { serial: null, sets: [], records, by, also });
  host.store.poll();

  const { outcome, reason, isOutdated, unserved = [] } = result;
  // `isOutdated` means that another change has modified the challenges of the zone since `base`.
  if (outcome !== "done") return isOutdated ? null : { refusal: reason, outcome };

  // Warns if a running rollout would undo the change. The `true` says that the change is already
  // stored.
  const warnings = await host.rollout.losses(zone, () => listChangedTypes(result), true);
  const extraFields = {
    ...(unserved.length > 0 && listAbsent(unserved)),
    ...(warnings.length > 0 && { warnings }),
  };
  return { challenge: { ...challengeToStatus(challenge), ...extraFields } };
}

export function retryOnConflict(
  state: AcmeState,
  zone: string,
  attempt: Attempt,
): Promise<ChallengeReply> {
  const { services } = state.host;
  return state.inTurn(zone, async () => {
    const deadline = performance.now() + CONFLICTS_MS_MAX;
    for await (const _ of attempts({ ms: CONFLICTS_MS_MAX })) {
      const version = await catchUp(state);
      // The place of a challenge is read from the table, so the table must first serve that version
      // of the zone.
      const made = { version, scopes: [zoneScope(zone)] };
      const isTableBehind = (): boolean =>
        !checkChangeServed({ version, lagging: services.storeLags() }, made);
      while (isTableBehind() && performance.now() < deadline) await pause(POLL_MS);

      const reply = await attempt(version);
      if (reply !== null) return reply;
    }
    throw new Error("the change kept conflicting with other changes: try again");
  });
}

/**
 * Brings `rows` up to date with all acknowledged changes, and returns that version of the store.
 */
export async function catchUp({ host }: AcmeState): Promise<number> {
  await host.transfer.store({ method: "confirm" });
  host.store.poll();
  return host.store.head().version;
}

export function challengeToStatus({ name, zone, value, until }: Challenge): ChallengeStatus {
  return { name, zone, value, until };
}
