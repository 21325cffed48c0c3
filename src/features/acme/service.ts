// SPDX-License-Identifier: Apache-2.0
/**
 * ACME challenges: temporary changes of zones that are undone automatically.
 *
 * A challenge is a record that is added like any other change, so all servers and secondaries serve
 * it. A row of the store has its end, and the other records that must be removed with it.
 *
 * Invariants
 *   A1  The row and the records change in one transaction. So any server may end a challenge, and only
 *       one succeeds.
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
import { changedTypes } from "../../reconciler/live-review/rollout.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { createTurns } from "../../runtime/http/turns.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { CHALLENGE_LABEL, challengeName } from "../../state/documents/challenge-name.ts";
import type {
  ChallengeReply,
  ChallengeRequest,
  ChallengeStatus,
} from "../../state/documents/documents.ts";
import {
  CHALLENGE_SCOPE,
  type Challenge,
  type ChallengePlace,
  challengeOf,
  decodeChallenge,
  deleteChallenge,
  endingOf,
  keyOf,
  putChallenge,
  recordsOf,
  whyFull,
  zoneKeys,
} from "../../state/store/challenge-rows.ts";
import { servingOf } from "../../state/store/progress.ts";
import type { Write } from "../../state/store/transaction.ts";
import { zoneScope } from "../../state/store/zone-rows.ts";
import { type OldChallenges, openOldChallenges } from "./file.ts";
import { type NoPlace, placeChallenge } from "./place.ts";

/** After a failure to end what is over. Milliseconds. */
const RETRY_MS = 5000;
/** A change that meets those of other servers is tried again for so long. Milliseconds. */
const CONFLICTS_MS_MAX = 20_000;
const POLL_MS = 10;

export interface ChallengeService extends Service {
  list(): readonly ChallengeStatus[];
  /** The records that challenges have added to a zone, with the copies of wildcards. */
  temporary(zone: string): readonly ResourceRecord[];
  /** Resolves when the record is served, or refused. One that is there gets the new end. */
  add(request: ChallengeRequest): Promise<ChallengeReply>;
  /** Resolves when the record is gone; also if it was before. Takes the name of the certificate, too. */
  remove(request: Omit<ChallengeRequest, "forMs">): Promise<ChallengeReply>;
}

interface Challenges {
  readonly host: Host;
  /** The rows of the store by key, as of `host.store.head()`. */
  readonly rows: Map<string, Challenge>;
  readonly old: OldChallenges;
  /** Changes of one zone on this server need not meet each other. */
  readonly inTurn: ReturnType<typeof createTurns>;
  /** The clock of the cluster is so much ahead of that of this server. */
  offsetMs: number;
}

/** Null: another change was faster. */
type Attempt = (base: number) => Promise<ChallengeReply | null>;

export const service = defineService("acme", (host): ChallengeService => {
  const { cluster = null } = host.data.node;
  const isFollower = cluster !== null && "follow" in cluster;
  const old = openOldChallenges(host, isFollower);
  const c: Challenges = { host, rows: new Map(), old, inTurn: createTurns(), offsetMs: 0 };
  const all = (): Challenge[] => [
    ...c.rows.values(),
    ...old.waiting().filter((one) => !c.rows.has(keyOf(one))),
  ];
  readRows(c, null);
  let nextTryAt = 0;
  return {
    list: () => all().map(statusOf),
    temporary: (zone) => all().flatMap((one) => (one.zone === zone ? recordsOf(one) : [])),
    add: (request) => add(c, request).catch(unavailable),
    remove: (request) => remove(c, request).catch(unavailable),
    onStore: (changes) => readRows(c, changes),
    onCommand(command) {
      if (command.kind === "cluster-clock") c.offsetMs = command.offsetMs;
    },
    tick() {
      if (performance.now() < nextTryAt || !host.configuration.state.isConfigured) return;
      const over = isFollower ? [] : [...c.rows.values()].filter((one) => isOver(c, one));
      if (over.length + old.waiting().length === 0) return;
      nextTryAt = Number.POSITIVE_INFINITY;
      void endAll(c, over).then((isDone) => {
        nextTryAt = isDone ? 0 : performance.now() + RETRY_MS;
      });
    },
  };
});

function readRows({ host, rows }: Challenges, changes: StoreChanges): void {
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

async function add(c: Challenges, request: ChallengeRequest): Promise<ChallengeReply> {
  const { fqdn, value, forMs, by } = request;
  const first = placeOf(c, fqdn, request);
  if ("refusal" in first) return first;
  const denied = denialOf(request, challengeOf(first, value, ""));
  if (denied !== null) return denied;
  return untilDecided(c, first.zone, async (base) => {
    // Others had their turn since it was looked up.
    const place = placeOf(c, fqdn, request);
    if ("refusal" in place) return place;
    const made = challengeOf(place, value, new Date(unixNow(c) + forMs).toISOString());
    const deniedNow = denialOf(request, made);
    if (deniedNow !== null) return deniedNow;
    const before = c.rows.get(keyOf(made));
    const full = before === undefined ? whyFull([...c.rows.values()], made.zone) : null;
    if (full !== null) return { refusal: full, outcome: "unavailable" };
    const challenge = { ...made, beside: [...(before?.beside ?? []), ...made.beside] };
    const writes = [putChallenge(challenge)];
    return change(c, challenge, { base, by, writes, records: recordsOf(challenge) });
  });
}

async function remove(
  c: Challenges,
  request: Omit<ChallengeRequest, "forMs">,
): Promise<ChallengeReply> {
  const { fqdn, value, by } = request;
  const now = new Date(unixNow(c)).toISOString();
  const asked = [fqdn, otherForm(fqdn)].map((name) => {
    const place = placeOf(c, name, request);
    return "refusal" in place ? place : challengeOf(place, value, now);
  });
  const keys = asked.flatMap((one) => ("refusal" in one ? [] : keyOf(one)));
  if (keys.length > 0) await catchUp(c);
  if (c.old.waiting().some((one) => keys.includes(keyOf(one)))) {
    return unavailable(
      new Error(
        "the zone's journal from an earlier version is not moved into the store yet: try again",
      ),
    );
  }
  const isAllowed = (one: Challenge | NoPlace): boolean =>
    "refusal" in one || !denialOf(request, one);
  const one =
    keys.map((key) => c.rows.get(key)).find(Boolean) ?? asked.find(isAllowed) ?? asked[0]!;
  return "refusal" in one ? one : (denialOf(request, one) ?? end(c, one, by, () => true));
}

function denialOf(
  { guard }: Pick<ChallengeRequest, "guard">,
  challenge: Challenge,
): ChallengeReply | null {
  const refusal = guard?.(challenge) ?? null;
  return refusal === null ? null : { refusal, outcome: "denied" };
}

/** False if something is left. */
async function endAll(c: Challenges, over: readonly Challenge[]): Promise<boolean> {
  await c.old.takeOver();
  // It may have got a new end meanwhile.
  const ends = over.map((one) =>
    end(c, one, "its end", (now) => isOver(c, now)).catch(unavailable),
  );
  const replies = await Promise.all(ends);
  return c.old.waiting().length === 0 && replies.every((one) => "challenge" in one);
}

function end(
  c: Challenges,
  asked: Challenge,
  by: string,
  isDue: (challenge: Challenge) => boolean,
): Promise<ChallengeReply> {
  const missing = { challenge: { ...statusOf(asked), missing: true } } as const;
  return untilDecided(c, asked.zone, async (base) => {
    const challenge = c.rows.get(keyOf(asked));
    if (challenge === undefined || !isDue(challenge)) return missing;
    const others = [...c.rows.values()].filter(
      (one) => one !== challenge && one.zone === asked.zone,
    );
    const reply = await change(c, challenge, { base, by, ...endingOf(challenge, others) });
    if (reply === null || "challenge" in reply || reply.outcome !== "refused") return reply;
    const fields = { ...statusOf(challenge), reason: reply.refusal };
    c.host.log.warn(fields, "the record of a challenge cannot be removed");
    return forget(c, challenge);
  });
}

/** For a zone that is gone or takes no changes. The revision shows that other servers see it so too. */
async function forget({ host }: Challenges, challenge: Challenge): Promise<ChallengeReply> {
  const { revision = 0 } = host.configuration.state.loaded;
  const own = { reads: [], writes: [deleteChallenge(challenge)] };
  const transaction = host.data.node.cluster ? { ...own, revision } : own;
  const result = await host.store.commit(() => ({ transaction }));
  if (result.kind === "unavailable") throw new Error(result.reason);
  return { challenge: statusOf(challenge) };
}

interface Change {
  readonly base: number;
  readonly by: string;
  readonly records: readonly ResourceRecord[];
  readonly writes: readonly Write[];
}

/** A1, A2. */
async function change(
  { host }: Challenges,
  challenge: Challenge,
  { base, by, records, writes }: Change,
): ReturnType<Attempt> {
  const { zone } = challenge;
  const also = { base, reads: [{ scope: CHALLENGE_SCOPE, prefix: zoneKeys(zone) }], writes };
  const result = await host.transfer.change(zone, { serial: null, sets: [], records, by, also });
  host.store.poll();
  const { outcome, reason, isOutdated, unserved = [] } = result;
  if (outcome !== "done") return isOutdated ? null : { refusal: reason, outcome };
  const warnings = await host.rollout.losses(zone, () => changedTypes(result), true);
  const more = {
    ...(unserved.length > 0 && listAbsent(unserved)),
    ...(warnings.length > 0 && { warnings }),
  };
  return { challenge: { ...statusOf(challenge), ...more } };
}

function untilDecided(c: Challenges, zone: string, attempt: Attempt): Promise<ChallengeReply> {
  const { services } = c.host;
  return c.inTurn(zone, async () => {
    const until = performance.now() + CONFLICTS_MS_MAX;
    for await (const _ of attempts({ ms: CONFLICTS_MS_MAX })) {
      const version = await catchUp(c);
      // The place of a challenge is read from the table, which must have what those rows have added.
      const made = { version, scopes: [zoneScope(zone)] };
      const lags = (): boolean => !servingOf({ version, lagging: services.storeLags() }, made);
      while (lags() && performance.now() < until) await pause(POLL_MS);
      const reply = await attempt(version);
      if (reply !== null) return reply;
    }
    throw new Error("the change kept conflicting with other changes: try again");
  });
}

/** Brings `rows` up to all that was acknowledged, and gives that version. */
async function catchUp({ host, old }: Challenges): Promise<number> {
  await host.transfer.store({ method: "confirm" });
  await old.takeOver();
  host.store.poll();
  return host.store.head().version;
}

/**
 * A CNAME in any zone may lead to a name that the caller may write. In every other case, its reply must not
 * depend on the zones that it may not read.
 */
function placeOf(
  { host: { memory } }: Challenges,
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
 * People name a challenge by the name of its certificate, by that of its record, or by where a CNAME
 * has led. A value belongs to one challenge alone, so that none of another name is met by mistake.
 */
function otherForm(fqdn: string): string {
  const bare = fqdn.replace(CHALLENGE_LABEL, "");
  return bare === fqdn ? challengeName(fqdn) : bare;
}

const unixNow = ({ offsetMs }: Challenges): number => Date.now() + offsetMs;

const isOver = (c: Challenges, { until }: Challenge): boolean => Date.parse(until) <= unixNow(c);

function unavailable(error: unknown): ChallengeReply {
  return { refusal: reasonOf(error), outcome: "unavailable" };
}

function statusOf({ name, zone, value, until }: Challenge): ChallengeStatus {
  return { name, zone, value, until };
}
