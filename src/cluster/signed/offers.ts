// SPDX-License-Identifier: Apache-2.0
/**
 * Offers the signed zones in this server's table to servers without private keys (messages.ts). It
 * numbers each change of a zone, and keeps no state for each receiver: a request carries the
 * receiver's cursor in that list. An offer is built on request, from the version in force at that
 * moment. Its "outline" lists the digests of the zone's "pieces", which the receiver then requests.
 */
import { randomUUID } from "node:crypto";
import { errorsFirst } from "../../base/common/faults.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { ZoneRecord } from "../../reconciler/core/state.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { createSignedTable } from "../../reconciler/jobs/table-zones.ts";
import { DIGEST_SIZE } from "../../serving/table/digest.ts";
import { outlineSignedZone, pieceKey } from "../../serving/table/zone-pieces.ts";
import { apexOfScope } from "../../state/store/zone-rows.ts";
import { paceWork } from "../publish/paced.ts";
import { PIECE_SIZE } from "../raft/install.ts";
import { createKeptPieces, type KeptPieces } from "./kept-pieces.ts";
import {
  type Cursor,
  OFFERS_WAIT_MS,
  type Offer,
  type OfferPage,
  type OfferStatus,
  type PiecesAnswer,
  type PiecesQuestion,
  type Stamp,
  type ZonesQuestion,
} from "./messages.ts";

export interface Offers {
  answer(question: ZonesQuestion): Promise<unknown>;
  tick(): void;
}

export interface OffersOptions {
  readonly loop: Pick<Loop, "core" | "publisher"> & {
    readonly rows: Pick<Loop["rows"], "served" | "lags" | "basisOf" | "onBasis">;
    readonly signing: Pick<Loop["signing"], "onServed" | "factsOf">;
  };
  readonly now: () => number;
  /** Returns the progress of this server, which each page reports. */
  readonly readStatus: () => SourceStatus;
}

/** `settled` is the revision and the version of the store that all zones here have reached. */
type SourceStatus = Pick<OfferPage, "revision" | "trouble"> & { readonly settled: Stamp };

/** The most faults in the offer of a zone; `azimuth check` lists all. */
const FAULTS_MAX = 10;
/** The estimated octets of an offer, without its digests and its status. */
const OFFER_SIZE = 600;

interface OffersState extends OffersOptions {
  /** The run id of this control thread. */
  readonly life: string;
  /**
   * Rises with each change of a zone or of the status, and at each heartbeat, which is after
   * OFFERS_WAIT_MS without a new status.
   */
  sequence: number;
  /** By apex: the sequence of its last change. */
  readonly latest: Map<string, number>;
  /** The changes in ascending order. Superseded ones stay until there are too many. */
  changes: (readonly [sequence: number, apex: string])[];
  /** The trouble that was last offered for each zone that has any, by apex. */
  troubles: Map<string, Trouble>;
  /** The status at the last tick. */
  last: SourceStatus;
  /** Requests for offers that have not been answered yet. */
  readonly waiting: Set<Waiting>;
  readonly kept: KeptPieces;
  readonly answerSoon: () => void;
}

type Trouble = Pick<OfferStatus, "signingFault" | "lag"> & { faults?: ZoneRecord["faults"] };

interface Waiting {
  readonly after: Cursor;
  readonly resolve: (page: OfferPage) => void;
}

export function createOffers(options: OffersOptions): Offers {
  const { loop, now } = options;
  const state: OffersState = {
    ...options,
    life: randomUUID(),
    sequence: 0,
    latest: new Map(),
    changes: [],
    troubles: new Map(),
    last: options.readStatus(),
    waiting: new Set(),
    kept: createKeptPieces(loop.publisher, now),
    answerSoon: paceWork(() => answerNext(state)),
  };

  for (const apex of openSignedTable(state).allSigned().keys()) recordChange(state, apex);
  recordTroubles(state);
  loop.signing.onServed((apex) => recordChange(state, apex));
  // A signed zone is offered again when its basis, against which changes are prepared, has been
  // computed.
  loop.rows.onBasis((apex) => state.latest.has(apex) && recordChange(state, apex));

  let nextHeartbeatAt = 0;
  return {
    async answer(question) {
      if (question.kind === "zone-pieces") return readPieces(state, question);
      if (question.kind === "zone-basis") {
        // This only starts the computation. The basis goes out with the zone's next offer.
        if (state.latest.has(question.apex)) void loop.rows.basisOf(question.apex);
        return null;
      }

      const { life, sequence } = question.after;
      if (typeof life !== "string" || !Number.isSafeInteger(sequence))
        throw new Error("the request for the list of signed zones has an invalid cursor");
      return new Promise((resolve) => {
        state.waiting.add({ after: { life, sequence }, resolve });
        state.answerSoon();
      });
    },
    tick() {
      state.kept.tick();

      // Faults and the status are read in the same tick, because `settled` promises that the faults
      // of each zone are up to date too.
      recordTroubles(state);
      const status = options.readStatus();
      if (now() >= nextHeartbeatAt || !sameValue(status, state.last)) {
        state.sequence += 1;
        nextHeartbeatAt = now() + OFFERS_WAIT_MS;
      }
      state.last = status;
      if (state.waiting.size > 0) state.answerSoon();
    },
  };
}

const openSignedTable = ({ loop }: OffersState) => createSignedTable(() => loop.publisher.image);

function recordChange(state: OffersState, apex: string): void {
  state.sequence += 1;
  state.latest.set(apex, state.sequence);
  state.changes.push([state.sequence, apex]);
  // Drops the superseded changes once they are the majority. The 100 spares small lists.
  if (state.changes.length > 2 * state.latest.size + 100)
    state.changes = state.changes.filter(
      ([sequence, changedApex]) => state.latest.get(changedApex) === sequence,
    );
  if (state.waiting.size > 0) state.answerSoon();
}

/**
 * Records a change for each zone whose faults have changed. A zone that fails is not published, so
 * nothing else would record it.
 */
function recordTroubles(state: OffersState): void {
  const { core, rows } = state.loop;
  const troubles = new Map<string, Trouble>();
  const add = (apex: string, part: Trouble): void => {
    // Only zones that were offered before, or have a `dnssec` setting, matter to receivers.
    const isSigned = state.latest.has(apex) || core.zones.get(apex)?.zone.dnssec !== undefined;
    if (isSigned) troubles.set(apex, { ...troubles.get(apex), ...part });
  };

  // A "stale" zone is served in an older version, and a "failed" one not at all.
  for (const { zone, phase, faults } of core.zones.unsettled.values())
    if (phase === "stale" || phase === "failed") add(zone.apex, { faults });
  for (const [apex, signingFault] of core.signingFaults) add(apex, { signingFault });
  // A lag with a reason means that rows of the zone have failed.
  for (const { scope, reason: lag } of rows.lags()) if (lag) add(apexOfScope(scope)!, { lag });

  const before = state.troubles;
  state.troubles = troubles;
  for (const apex of new Set([...before.keys(), ...troubles.keys()])) {
    const [previous = {}, current = {}] = [before.get(apex), troubles.get(apex)];
    if (
      previous.faults !== current.faults ||
      previous.signingFault !== current.signingFault ||
      previous.lag !== current.lag
    )
      recordChange(state, apex);
  }
}

/**
 * Answers one waiting request for which there is news. Only one at a time, because each page may
 * take some milliseconds.
 */
function answerNext(state: OffersState): void {
  const isDue = ({ after }: Waiting): boolean =>
    after.life !== state.life || after.sequence < state.sequence;
  const first = state.waiting.values().find(isDue);
  if (first === undefined) return;

  state.waiting.delete(first);
  first.resolve(buildPage(state, first.after));
  if (state.waiting.size > 0) setImmediate(state.answerSoon);
}

/**
 * Builds the offers of the zones that have changed after the cursor, until the page has about
 * PIECE_SIZE octets. A cursor of another run gets all zones.
 */
function buildPage(state: OffersState, after: Cursor): OfferPage {
  const from = after.life === state.life ? after.sequence : 0;
  const offers: Offer[] = [];
  let size = 0;
  let i = state.changes.findLastIndex(([sequence]) => sequence <= from) + 1;
  for (; i < state.changes.length && size < PIECE_SIZE; i += 1) {
    const [sequence, apex] = state.changes[i]!;
    // A later change of this zone follows.
    if (state.latest.get(apex) !== sequence) continue;

    const offer = buildOffer(state, apex, sequence);
    const { shardDigests = [], denialDigests = [] } = offer.outline?.zone ?? {};
    // An estimate of the encoded size. The digests of shards count twice.
    size += OFFER_SIZE + offer.status.length + 2 * shardDigests.length + denialDigests.length;
    offers.push(offer);
  }

  const isLast = i === state.changes.length;
  const next = { life: state.life, sequence: isLast ? state.sequence : offers.at(-1)!.sequence };
  const { revision, trouble } = state.readStatus();
  const settled = isLast ? state.last.settled : null;
  return { after, next, offers, revision, trouble, settled };
}

function buildOffer(state: OffersState, apex: string, sequence: number): Offer {
  const { core, rows } = state.loop;
  const record = core.zones.get(apex);
  const zone = openSignedTable(state).zoneOf(apex);
  const outline = zone && outlineSignedZone(zone.header, zone.policies);
  // Without an outline the zone is not signed here. If it is not configured either, it is forgotten
  // after this offer.
  if (outline !== null) state.kept.offer(apex, sequence);
  else if (record === undefined) state.latest.delete(apex);

  const served = rows.served(apex);
  // A rebase adapts the zone's rows to a changed file. A large one is left out.
  const rebase = served?.rebase?.isLarge ? undefined : served?.rebase;
  const status: OfferStatus = {
    ...state.troubles.get(apex),
    basis: served === null ? undefined : ({ ...served, rebase } as never),
    faults: errorsFirst(record?.faults ?? []).slice(0, FAULTS_MAX),
  };
  return { apex, sequence, outline, status: JSON.stringify(status) };
}

/**
 * Returns the requested pieces in order, up to PIECE_SIZE octets in all; null for one that is gone.
 * The first starts at the offset `at`.
 */
function readPieces(state: OffersState, { zones, at }: PiecesQuestion): PiecesAnswer {
  const parts: (Uint8Array | null)[] = [];
  let room = PIECE_SIZE;
  for (const { apex, sequence, digests } of zones) {
    for (let i = 0; i < digests.length && room > 0; i += DIGEST_SIZE) {
      const key = pieceKey(digests, i);
      // The sequence comes from the receiver, so it is capped at the highest one that exists.
      const piece = state.latest.has(apex)
        ? state.kept.find(apex, Math.min(sequence, state.sequence), key)
        : null;

      const from = parts.length === 0 ? at : 0;
      // Only the first piece may be split, so the header of a piece always arrives whole.
      if (parts.length > 0 && piece !== null && piece.length > room) return parts;
      parts.push(piece?.slice(from, from + room) ?? null);
      // A missing piece uses up some room too, which limits the length of the reply.
      room -= parts.at(-1)?.length || DIGEST_SIZE;
    }
  }
  return parts;
}
