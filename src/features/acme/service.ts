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
 *   A3  A challenge keeps its remaining time when the system clock is set (expiries.ts).
 */

import { reasonOf } from "../../base/common/reason.ts";
import type { ResourceRecord } from "../../dns/protocol/message.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import { createTurns } from "../../runtime/http/turns.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { CHALLENGE_LABEL, toChallengeOwner } from "../../state/documents/challenge-name.ts";
import type {
  ChallengeReply,
  ChallengeRequest,
  ChallengeStatus,
} from "../../state/documents/documents.ts";
import {
  type Challenge,
  type ChallengePlace,
  challengeRowKey,
  checkChallengeLimit,
  createChallenge,
  listChallengeRecords,
  putChallenge,
} from "../../state/store/challenge-rows.ts";
import { isPrivate } from "../../steering/resource/catalog-membership.ts";
import {
  type AcmeState,
  catchUp,
  challengeToStatus,
  commitChange,
  endChallenge,
  readRows,
  retryOnConflict,
} from "./challenge-store.ts";
import { createExpiries } from "./expiries.ts";
import { type NoPlace, placeChallenge } from "./place.ts";

/** The pause after expired challenges could not be removed. Milliseconds. */
const RETRY_MS = 5000;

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

export const service = defineService("acme", (host): ChallengeService => {
  const { cluster = null } = host.data.node;
  const isFollower = cluster !== null && "follow" in cluster;
  const expiries = createExpiries(host.now, Date.now);
  const state: AcmeState = { host, rows: new Map(), inTurn: createTurns(), expiries };
  const listAll = (): Challenge[] => [...state.rows.values()];

  readRows(state, null);
  // The earliest time of the next removal. Infinity while one runs.
  let nextTryAt = 0;
  return {
    list: () =>
      listAll().map((challenge) => ({
        ...challengeToStatus(challenge),
        until: expiries.endOf(challenge),
      })),
    temporary: (zone) =>
      listAll().flatMap((challenge) =>
        challenge.zone === zone ? listChallengeRecords(challenge) : [],
      ),
    add: (request) =>
      addChallenge(state, request)
        .then((reply) => warnOfPrivateZone(state, reply))
        .catch(errorToReply),
    remove: (request) => removeChallenge(state, request).catch(errorToReply),
    onStore: (changes) => readRows(state, changes),
    onCommand(command) {
      if (command.kind === "cluster-clock") expiries.setClusterOffset(command.offsetMs);
    },
    tick() {
      if (performance.now() < nextTryAt || !host.configuration.state.isConfigured) return;

      const expired = isFollower ? [] : listAll().filter(expiries.isExpired);
      if (expired.length === 0) return;
      nextTryAt = Number.POSITIVE_INFINITY;
      void removeExpired(state, expired).then((isDone) => {
        nextTryAt = isDone ? 0 : performance.now() + RETRY_MS;
      });
    },
  };
});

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

    const newChallenge = createChallenge(place, value, state.expiries.timeAfter(forMs));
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
      forMs,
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

/** It is no refusal, since an internal authority or a public secondary may get the record. */
function warnOfPrivateZone({ host }: AcmeState, reply: ChallengeReply): ChallengeReply {
  if (!("challenge" in reply)) return reply;
  const { challenge } = reply;
  const zone = host.loop.core.zones.get(challenge.zone)?.zone;
  if (zone === undefined || !isPrivate(zone)) return reply;

  const warning = `${zone.apex} is private, so the certificate authority sees the record only if allowQuery admits its resolvers`;
  return { challenge: { ...challenge, warnings: [...(challenge.warnings ?? []), warning] } };
}

async function removeChallenge(
  state: AcmeState,
  request: Omit<ChallengeRequest, "forMs">,
): Promise<ChallengeReply> {
  const { fqdn, value, by } = request;
  const now = state.expiries.timeAfter(0);
  // The name as it was given, and its other form. Each gives a challenge to look for, or a refusal.
  const candidates = [fqdn, toggleChallengeLabel(fqdn)].map((name) => {
    const place = findPlace(state, name, request);
    return "refusal" in place ? place : createChallenge(place, value, now);
  });

  const keys = candidates.flatMap((candidate) =>
    "refusal" in candidate ? [] : challengeRowKey(candidate),
  );
  if (keys.length > 0) await catchUp(state);

  // A stored challenge comes first. Without one, the reply uses a form of the name that the caller
  // may write.
  const isAllowed = (candidate: Challenge | NoPlace): boolean =>
    "refusal" in candidate || !checkRights(request, candidate);
  const chosen =
    keys.map((key) => state.rows.get(key)).find(Boolean) ??
    candidates.find(isAllowed) ??
    candidates[0]!;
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

/** Returns false if any work is left. */
async function removeExpired(state: AcmeState, expired: readonly Challenge[]): Promise<boolean> {
  // The expiry is checked again, because the challenge may have been renewed meanwhile. "its end"
  // is the author in the log.
  const removals = expired.map((challenge) =>
    endChallenge(state, challenge, "its end", state.expiries.isExpired).catch(errorToReply),
  );
  const replies = await Promise.all(removals);
  return replies.every((reply) => "challenge" in reply);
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

function errorToReply(error: unknown): ChallengeReply {
  return { refusal: reasonOf(error), outcome: "unavailable" };
}
