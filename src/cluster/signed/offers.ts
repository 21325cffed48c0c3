// SPDX-License-Identifier: Apache-2.0
/**
 * Offers the signed zones of the table to servers without keys. It keeps nothing about them: each says how
 * far it has come in the list of changes. An offer is made when it is asked for, of the version then in force.
 */
import { randomUUID } from "node:crypto";
import { errorsFirst } from "../../base/common/faults.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { ZoneRecord } from "../../reconciler/core/state.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { signedTable } from "../../reconciler/jobs/table-zones.ts";
import { DIGEST_SIZE } from "../../serving/table/digest.ts";
import { outlineOf, PIECES_FORMAT, pieceKey } from "../../serving/table/zone-pieces.ts";
import { apexOfScope } from "../../state/store/zone-rows.ts";
import { paced } from "../publish/paced.ts";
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
  /** What each page says of this server. */
  readonly standing: () => Standing;
}

type Standing = Pick<OfferPage, "revision" | "trouble"> & { readonly settled: Stamp };

/** Of one zone; `azimuth check` has all. */
const FAULTS_MAX = 10;
/** Octets of an offer beside its digests and its status. */
const OFFER_SIZE = 600;

interface State extends OffersOptions {
  readonly life: string;
  sequence: number;
  /** By apex: the sequence of its last change. */
  readonly latest: Map<string, number>;
  /** Ascending. It has earlier changes too, until there are too many. */
  changes: (readonly [sequence: number, apex: string])[];
  /** By apex, of the zones that have any: the trouble that was last offered. */
  troubles: Map<string, Trouble>;
  last: Standing;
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
  const s: State = {
    ...options,
    life: randomUUID(),
    sequence: 0,
    latest: new Map(),
    changes: [],
    troubles: new Map(),
    last: options.standing(),
    waiting: new Set(),
    kept: createKeptPieces(loop.publisher, now),
    answerSoon: paced(() => answerNext(s)),
  };
  for (const apex of tableOf(s).allSigned().keys()) note(s, apex);
  noteTroubles(s);
  loop.signing.onServed((apex) => note(s, apex));
  loop.rows.onBasis((apex) => s.latest.has(apex) && note(s, apex));
  let beatAt = 0;
  return {
    async answer(question) {
      if (question.kind === "zone-pieces") return piecesFor(s, question);
      if (question.kind === "zone-basis") {
        if (s.latest.has(question.apex)) void loop.rows.basisOf(question.apex);
        return null;
      }
      const { life, sequence } = question.after;
      if (typeof life !== "string" || !Number.isSafeInteger(sequence))
        throw new Error("the request for the list of signed zones has an invalid cursor");
      return new Promise((resolve) => {
        s.waiting.add({ after: { life, sequence }, resolve });
        s.answerSoon();
      });
    },
    tick() {
      s.kept.tick();
      // Together, since the stamp vouches for the status of each zone.
      noteTroubles(s);
      const standing = options.standing();
      if (now() >= beatAt || !sameValue(standing, s.last)) {
        s.sequence += 1;
        beatAt = now() + OFFERS_WAIT_MS;
      }
      s.last = standing;
      if (s.waiting.size > 0) s.answerSoon();
    },
  };
}

const tableOf = ({ loop }: State) => signedTable(() => loop.publisher.image);

function note(s: State, apex: string): void {
  s.sequence += 1;
  s.latest.set(apex, s.sequence);
  s.changes.push([s.sequence, apex]);
  if (s.changes.length > 2 * s.latest.size + 100)
    s.changes = s.changes.filter(([sequence, one]) => s.latest.get(one) === sequence);
  if (s.waiting.size > 0) s.answerSoon();
}

/** A zone that fails is not published, so nothing else would note it. */
function noteTroubles(s: State): void {
  const { core, rows } = s.loop;
  const found = new Map<string, Trouble>();
  const add = (apex: string, part: Trouble): void => {
    const isSigned = s.latest.has(apex) || core.zones.get(apex)?.zone.dnssec !== undefined;
    if (isSigned) found.set(apex, { ...found.get(apex), ...part });
  };
  for (const { zone, phase, faults } of core.zones.unsettled.values())
    if (phase === "stale" || phase === "failed") add(zone.apex, { faults });
  for (const [apex, signingFault] of core.signingFaults) add(apex, { signingFault });
  for (const { scope, reason: lag } of rows.lags()) if (lag) add(apexOfScope(scope)!, { lag });
  const before = s.troubles;
  s.troubles = found;
  for (const apex of new Set([...before.keys(), ...found.keys()])) {
    const [a = {}, b = {}] = [before.get(apex), found.get(apex)];
    if (a.faults !== b.faults || a.signingFault !== b.signingFault || a.lag !== b.lag)
      note(s, apex);
  }
}

/** One page at a time: each may take some milliseconds. */
function answerNext(s: State): void {
  const isDue = ({ after }: Waiting): boolean =>
    after.life !== s.life || after.sequence < s.sequence;
  const first = s.waiting.values().find(isDue);
  if (first === undefined) return;
  s.waiting.delete(first);
  first.resolve(pageAfter(s, first.after));
  if (s.waiting.size > 0) setImmediate(s.answerSoon);
}

function pageAfter(s: State, after: Cursor): OfferPage {
  const from = after.life === s.life ? after.sequence : 0;
  const offers: Offer[] = [];
  let size = 0;
  let i = s.changes.findLastIndex(([sequence]) => sequence <= from) + 1;
  for (; i < s.changes.length && size < PIECE_SIZE; i += 1) {
    const [sequence, apex] = s.changes[i]!;
    if (s.latest.get(apex) !== sequence) continue;
    const offer = offerOf(s, apex, sequence);
    const { shardDigests = [], denialDigests = [] } = offer.outline?.zone ?? {};
    size += OFFER_SIZE + offer.status.length + 2 * shardDigests.length + denialDigests.length;
    offers.push(offer);
  }
  const isLast = i === s.changes.length;
  const next = { life: s.life, sequence: isLast ? s.sequence : offers.at(-1)!.sequence };
  const { revision, trouble } = s.standing();
  const settled = isLast ? s.last.settled : null;
  return { format: PIECES_FORMAT, after, next, offers, revision, trouble, settled };
}

function offerOf(s: State, apex: string, sequence: number): Offer {
  const { core, rows } = s.loop;
  const record = core.zones.get(apex);
  const zone = tableOf(s).zoneOf(apex);
  const outline = zone && outlineOf(zone.header, zone.policies);
  if (outline !== null) s.kept.offer(apex, sequence);
  else if (record === undefined) s.latest.delete(apex);
  const served = rows.served(apex);
  const rebase = served?.rebase?.isLarge ? undefined : served?.rebase;
  const status: OfferStatus = {
    ...s.troubles.get(apex),
    // A journal is a file of this server.
    basis: served === null ? undefined : ({ ...served, rebase, journal: undefined } as never),
    faults: errorsFirst(record?.faults ?? []).slice(0, FAULTS_MAX),
  };
  return { apex, sequence, outline, status: JSON.stringify(status) };
}

function piecesFor(s: State, { zones, at }: PiecesQuestion): PiecesAnswer {
  const found: (Uint8Array | null)[] = [];
  let room = PIECE_SIZE;
  for (const { apex, sequence, digests } of zones) {
    for (let i = 0; i < digests.length && room > 0; i += DIGEST_SIZE) {
      const key = pieceKey(digests, i);
      const piece = s.latest.has(apex)
        ? s.kept.find(apex, Math.min(sequence, s.sequence), key)
        : null;
      const from = found.length === 0 ? at : 0;
      // A piece is cut only if it is the first, so its head always comes whole.
      if (found.length > 0 && piece !== null && piece.length > room) return found;
      found.push(piece?.slice(from, from + room) ?? null);
      room -= found.at(-1)?.length || DIGEST_SIZE;
    }
  }
  return found;
}
