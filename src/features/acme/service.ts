// SPDX-License-Identifier: Apache-2.0
/**
 * Adds, removes and expires the TXT records of ACME challenges.
 *
 * The record of a challenge is added like any other change, so all servers and secondaries serve
 * it. A row of the store holds its expiry, and the other records that must be removed with it.
 *
 * Invariants
 *   A1  The row and the records change in one transaction. So any server may remove an expired
 *       challenge, and only one succeeds.
 *   A2  A record is removed when its own time is over or a client removes it, independently of
 *       others at the same name. Copies of wildcard records are removed with the last challenge
 *       that needs them. For that, each change reads all challenges of its zone.
 */

import { setTimeout as pause } from "node:timers/promises";
import { listAbsent } from "../../base/common/absent-text.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { attempts } from "../../base/system/attempts.ts";
import type { ResourceRecord } from "../../dns/protocol/message.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { StoreChanges } from "../../reconciler/desired/store.ts";
import { listChangedTypes } from "../../reconciler/live-review/rollout.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { createTurns } from "../../runtime/http/turns.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { CHALLENGE_LABEL, toChallengeOwner } from "../../state/documents/challenge-name.ts";
import type {
  ChallengeReply,
  ChallengeRequest,
  ChallengeStatus,
} from "../../state/documents/documents.ts";
import {
  CHALLENGE_SCOPE,
  type Challenge,
  type ChallengePlace,
  challengeKeyPrefix,
  challengeRowKey,
  checkChallengeLimit,
  createChallenge,
  decodeChallenge,
  deleteChallenge,
  listChallengeRecords,
  planChallengeRemoval,
  putChallenge,
} from "../../state/store/challenge-rows.ts";
import { checkChangeServed } from "../../state/store/progress.ts";
import type { Write } from "../../state/store/transaction.ts";
import { zoneScope } from "../../state/store/zone-rows.ts";
import { type OldChallenges, openOldChallenges } from "./file.ts";
import { type NoPlace, placeChallenge } from "./place.ts";

/** The pause after expired challenges could not be removed. Milliseconds. */
const RETRY_MS = 5000;
/** A change that conflicts with those of other servers is retried for this long. Milliseconds. */
const CONFLICTS_MS_MAX = 20_000;
const POLL_MS = 10;

export interface ChallengeService extends Service {
  list(): readonly ChallengeStatus[];
  /** The records that challenges have added to a zone, with the copies of wildcards. */
  temporary(zone: string): readonly ResourceRecord[];
  /** Resolves when the record is served, or refused. An existing record gets the new expiry. */
  add(request: ChallengeRequest): Promise<ChallengeReply>;
  /**
   * Resolves when the record is gone, even if it was gone before. It also accepts the name of the
   * certificate.
   */
  remove(request: Omit<ChallengeRequest, "forMs">): Promise<ChallengeReply>;
}

interface AcmeState {
  readonly host: Host;
  /** The rows of the store by key, as of `host.store.head()`. */
  readonly rows: Map<string, Challenge>;
  /**
   * The challenges in the file of an earlier version. `waiting` lists those that `takeOver` has not
   * moved into the store yet.
   */
  readonly old: OldChallenges;
  /**
   * Runs the changes of one zone one after the other, so that those of this server do not conflict.
   */
  readonly inTurn: ReturnType<typeof createTurns>;
  /** How far the clock of the cluster is ahead of this server's. */
  offsetMs: number;
}

/** One attempt at a change, based on the store version `base`. It returns null after a conflict. */
type Attempt = (base: number) => Promise<ChallengeReply | null>;

export const service = defineService("acme", (host): ChallengeService => {
  const { cluster = null } = host.data.node;
  const isFollower = cluster !== null && "follow" in cluster;
  const old = openOldChallenges(host, isFollower);
  const state: AcmeState = { host, rows: new Map(), old, inTurn: createTurns(), offsetMs: 0 };
  const listAll = (): Challenge[] => [
    ...state.rows.values(),
    ...old.waiting().filter((challenge) => !state.rows.has(challengeRowKey(challenge))),
  ];

  readRows(state, null);
  // The earliest time of the next removal. Infinity while one runs.
  let nextTryAt = 0;
  return {
    list: () => listAll().map(challengeToStatus),
    temporary: (zone) =>
      listAll().flatMap((challenge) =>
        challenge.zone === zone ? listChallengeRecords(challenge) : [],
      ),
    add: (request) => addChallenge(state, request).catch(errorToReply),
    remove: (request) => removeChallenge(state, request).catch(errorToReply),
    onStore: (changes) => readRows(state, changes),
    onCommand(command) {
      if (command.kind === "cluster-clock") state.offsetMs = command.offsetMs;
    },
    tick() {
      if (performance.now() < nextTryAt || !host.configuration.state.isConfigured) return;

      const expired = isFollower
        ? []
        : [...state.rows.values()].filter((challenge) => isExpired(state, challenge));
      if (expired.length + old.waiting().length === 0) return;
      nextTryAt = Number.POSITIVE_INFINITY;
      void removeExpired(state, expired).then((isDone) => {
        nextTryAt = isDone ? 0 : performance.now() + RETRY_MS;
      });
    },
  };
});

/** Applies changes of the store to `rows`. With null it reads all rows again. */
function readRows({ host, rows }: AcmeState, changes: StoreChanges): void {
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
  }
}

async function addChallenge(state: AcmeState, request: ChallengeRequest): Promise<ChallengeReply> {
  const { fqdn, value, forMs, by } = request;
  const initialPlace = findPlace(state, fqdn, request);
  if ("refusal" in initialPlace) return initialPlace;
  // The check of rights needs no expiry, hence "".
  const denied = checkRights(request, createChallenge(initialPlace, value, ""));
  if (denied !== null) return denied;

  return retryOnConflict(state, initialPlace.zone, async (base) => {
    // Other changes may have run since the first lookup, so the place is looked up again.
    const place = findPlace(state, fqdn, request);
    if ("refusal" in place) return place;

    const newChallenge = createChallenge(
      place,
      value,
      new Date(readClusterTimeMs(state) + forMs).toISOString(),
    );
    const deniedNow = checkRights(request, newChallenge);
    if (deniedNow !== null) return deniedNow;

    const existing = state.rows.get(challengeRowKey(newChallenge));
    const limitReason =
      existing === undefined
        ? checkChallengeLimit([...state.rows.values()], newChallenge.zone)
        : null;
    if (limitReason !== null) return { refusal: limitReason, outcome: "unavailable" };

    // A renewed challenge keeps its earlier copies of wildcard records (`beside`), so that they are
    // removed with it.
    const challenge = {
      ...newChallenge,
      beside: [...(existing?.beside ?? []), ...newChallenge.beside],
    };
    const writes = [putChallenge(challenge)];
    return commitChange(state, challenge, {
      base,
      by,
      writes,
      records: listChallengeRecords(challenge),
    });
  });
}

async function removeChallenge(
  state: AcmeState,
  request: Omit<ChallengeRequest, "forMs">,
): Promise<ChallengeReply> {
  const { fqdn, value, by } = request;
  const now = new Date(readClusterTimeMs(state)).toISOString();
  // The name as it was given, and its other form. Each gives a challenge to look for, or a refusal.
  const candidates = [fqdn, toggleChallengeLabel(fqdn)].map((name) => {
    const place = findPlace(state, name, request);
    return "refusal" in place ? place : createChallenge(place, value, now);
  });

  const keys = candidates.flatMap((candidate) =>
    "refusal" in candidate ? [] : challengeRowKey(candidate),
  );
  if (keys.length > 0) await catchUp(state);
  if (state.old.waiting().some((challenge) => keys.includes(challengeRowKey(challenge)))) {
    return errorToReply(
      new Error(
        "the zone's journal from an earlier version is not moved into the store yet: try again",
      ),
    );
  }

  // A stored challenge comes first. Without one, the reply uses a form of the name that the caller
  // may write.
  const isAllowed = (candidate: Challenge | NoPlace): boolean =>
    "refusal" in candidate || !checkRights(request, candidate);
  const chosen =
    keys.map((key) => state.rows.get(key)).find(Boolean) ??
    candidates.find(isAllowed) ??
    candidates[0]!;
  // A client's removal does not depend on the expiry, so the test given to `endChallenge` always
  // passes.
  return "refusal" in chosen
    ? chosen
    : (checkRights(request, chosen) ?? endChallenge(state, chosen, by, () => true));
}

function checkRights(
  { guard }: Pick<ChallengeRequest, "guard">,
  challenge: Challenge,
): ChallengeReply | null {
  const refusal = guard?.(challenge) ?? null;
  return refusal === null ? null : { refusal, outcome: "denied" };
}

/** Migrates old challenges, and removes the expired ones. Returns false if any work is left. */
async function removeExpired(state: AcmeState, expired: readonly Challenge[]): Promise<boolean> {
  await state.old.takeOver();
  // The expiry is checked again, because the challenge may have been renewed meanwhile. "its end"
  // is the author in the log.
  const removals = expired.map((challenge) =>
    endChallenge(state, challenge, "its end", (current) => isExpired(state, current)).catch(
      errorToReply,
    ),
  );
  const replies = await Promise.all(removals);
  return state.old.waiting().length === 0 && replies.every((reply) => "challenge" in reply);
}

/** Removes the records and the row of a challenge, if it still exists and `isDue` accepts it. */
function endChallenge(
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
    // A conflict, a success and a temporary failure are returned. If the zone refuses the change,
    // the row is deleted anyway.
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
  /** The changes of the challenges' rows. */
  readonly writes: readonly Write[];
}

/**
 * Changes the records and the row in one transaction (A1), which reads all challenges of the zone
 * (A2). Returns null after a conflict.
 */
async function commitChange(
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

/** Repeats `attempt` until it does not conflict, each time on the latest version of the store. */
function retryOnConflict(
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
async function catchUp({ host, old }: AcmeState): Promise<number> {
  await host.transfer.store({ method: "confirm" });
  await old.takeOver();
  host.store.poll();
  return host.store.head().version;
}

/**
 * Finds the place for a challenge. A CNAME in any zone may lead to a name that the caller may
 * write. In every other case, the reply must not depend on the zones that the caller may not read.
 */
function findPlace(
  { host: { memory } }: AcmeState,
  fqdn: string,
  { guard, mayRead }: Pick<ChallengeRequest, "guard" | "mayRead">,
): ChallengePlace | NoPlace {
  const [root, name] = [currentRoot(memory.control), nameFromText(fqdn)!];
  const place = placeChallenge(memory.table, root, name);
  if (guard === undefined) return place;

  const isAllowed =
    "zone" in place && guard({ zone: place.zone, name: nameToText(place.owner) }) === null;
  return isAllowed ? place : placeChallenge(memory.table, root, name, mayRead);
}

/**
 * Adds or removes the label `_acme-challenge`. Users name a challenge by its certificate, by its
 * record, or by the target of a CNAME, so both forms are tried. A value belongs to only one
 * challenge, so this cannot remove that of another name.
 */
function toggleChallengeLabel(fqdn: string): string {
  const bare = fqdn.replace(CHALLENGE_LABEL, "");
  return bare === fqdn ? toChallengeOwner(fqdn) : bare;
}

const readClusterTimeMs = ({ offsetMs }: AcmeState): number => Date.now() + offsetMs;

const isExpired = (state: AcmeState, { until }: Challenge): boolean =>
  Date.parse(until) <= readClusterTimeMs(state);

function errorToReply(error: unknown): ChallengeReply {
  return { refusal: reasonOf(error), outcome: "unavailable" };
}

function challengeToStatus({ name, zone, value, until }: Challenge): ChallengeStatus {
  return { name, zone, value, until };
}
