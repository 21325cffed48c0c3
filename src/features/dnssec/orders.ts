// SPDX-License-Identifier: Apache-2.0
/**
 * Decides how each zone is to be signed. The result is an order for src/reconciler/core/next-signing.ts: serve the
 * zone unsigned (`plain`), `sign` it, `receive` it from a signer, `wait` for keys, or refuse it (`blocked`).
 *
 * Invariants
 *   O1  A zone that has a key state in the store is signed by that state, whatever the configuration says.
 *   O2  A zone that is served with our signatures is never served unsigned for lack of its state or keys.
 *   O3  A zone without keys waits FIRST_KEYS_MS for its first ones. It is then served unsigned only if it
 *       already is, or if its parent has no DS. Servers without keys follow the decision of their signer.
 *   O4  A zone whose keys are being fetched waits for FIRST_KEYS_MS too, and is then blocked. A
 *       waiting zone delays the change that it came with.
 *   O5  A zone whose signing is off needs no signer. Each server adds the offset of its serial.
 *   O6  Keys that are only late count as work in progress for KEYS_PATIENCE_MS, so that a busy server
 *       does not report such a zone as served, or as failed.
 *
 * Example: a reload gives a served zone `dnssec: on`, and its keys take 8 s. The order is `wait` for 5 s, then
 * `plain`, and after 8 s `sign`. The reload replies only then.
 */
import { type Fault, type FaultKey, fault } from "../../base/common/faults.ts";
import type { SigningOrder } from "../../reconciler/core/next-signing.ts";
import {
  isKeyState,
  type KeyState,
  signingKeyIds,
  signingSpecFromState,
} from "../../serving/sign/key-state.ts";
import type { Schedule, SigningSpec } from "../../serving/sign/types.ts";
import { DAY_SECS } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { JUMP_SECS, type SigningClock } from "./clock.ts";
import { createNotImportedFault } from "./key-book.ts";
import type { Keyring } from "./keyring.ts";
import type { Stepper } from "./stepper.ts";

/** How long a zone waits for keys (O3, O4). */
export const FIRST_KEYS_MS = 5000;
/**
 * How long late keys count as work in progress (O6). It is limited, because another signer may have
 * failed to make them. A reload waits a little longer.
 */
export const KEYS_PATIENCE_MS = 25_000;
/** A clock that is further ahead is wrong. Signatures that last longer could also be replayed longer. Seconds. */
const PROLONG_SECS_MAX = 90 * DAY_SECS;
/** A clock that is further behind was never set. Seconds. */
const BACKDATE_SECS_MAX = 20 * 365 * DAY_SECS;

export interface OrderSources {
  /**
   * The stepper makes keys and advances rollovers. `stateOf` gives a zone's key state, a fault if
   * that is unreadable, or null without one. `obstacleOf` gives the reason why no first keys can be
   * made, or null.
   */
  readonly stepper: Pick<Stepper, "stateOf" | "obstacleOf" | "isOrphan">;
  readonly keyring: Pick<Keyring, "isSigner" | "privateKeysOf">;
  readonly clock: Pick<SigningClock, "nowSecs" | "aheadSecs" | "behindSecs" | "unconfirmedSecs">;
  /** Whether the served version has our signatures. */
  readonly isSigned: (apex: string) => boolean;
  /** On a server without keys: whether its signer serves the zone unsigned, by O3. */
  readonly isUnsignedThere: (apex: string) => boolean;
  readonly isMember: (apex: string) => boolean;
  /** The limit for the signed variants of steered answers. */
  readonly variantsMax: () => number;
  /** Milliseconds of the monotonic clock. */
  readonly now: () => number;
}

export interface Orders {
  decide(zone: Zone): SigningOrder;
  /** Returns the zones whose wait has ended since the last call. They need a new order. */
  overdue(): string[];
  /** Whether the zone has waited for FIRST_KEYS_MS in vain. */
  isLate(apex: string): boolean;
  /** Whether the keys of this zone, or of any zone, still count as work in progress (O6). */
  awaitsKeys(apex?: string): boolean;
  /**
   * The zones whose keys have not arrived in time (O6). The caller clears the set when it has
   * reported them.
   */
  readonly missed: Set<string>;
  /** Ends the wait of a zone that is removed, or is no longer to be signed. */
  forget(apex: string): void;
}

const PLAIN: SigningOrder = { kind: "plain" };
const WAIT: SigningOrder = { kind: "wait" };
const RECEIVE: SigningOrder = { kind: "receive" };

export const wantsSigning = (zone: Zone | undefined): boolean => typeof zone?.dnssec === "object";

export function createOrders(sources: OrderSources): Orders {
  const waits = new KeyWaits(sources);
  return {
    decide: (zone) => decideOrder(sources, waits, zone),
    overdue: () => waits.takeOverdue(),
    isLate: (apex) => waits.late.has(apex),
    awaitsKeys: (apex) => waits.isExpected(apex),
    missed: waits.missed,
    forget: (apex) => waits.forget(apex),
  };
}

function decideOrder(sources: OrderSources, waits: KeyWaits, zone: Zone): SigningOrder {
  const { stepper, keyring } = sources;
  const { apex } = zone;
  if (zone.forward !== undefined) return PLAIN;

  const state = stepper.stateOf(apex);
  // "Ours" means that Azimuth signs the zone or has done so, whatever the configuration says now.
  const isOurs = state !== null || sources.isSigned(apex);
  if (!isOurs && !wantsSigning(zone)) return PLAIN;

  // Signing is over if the state is in the phase "off", and no new start is coming: another signer
  // has taken the zone over, or the configuration does not ask for signing.
  const isOff =
    isKeyState(state) && state.phase === "off" && (state.isHandedOver || !wantsSigning(zone));
  // With `replacesSignatures`, the signatures of the primary are already dropped, so the zone would
  // be served without any.
  if (isOff && findSigningPolicy(zone)?.replacesSignatures)
    return { kind: "blocked", fault: createNotImportedFault(apex) };

  // O5: a server without keys depends on its signer, unless signing is off.
  if (!isOff && !keyring.isSigner()) {
    // Receive the signed zone, unless it never had signatures and the signer serves it unsigned
    // too.
    if (isOurs || comesFromOtherSigner(zone) || !sources.isUnsignedThere(apex)) return RECEIVE;
    // A signer does not report whether it knows a new member of a catalog. So this server expects a
    // signed zone for FIRST_KEYS_MS, and only then serves the member unsigned.
    return sources.isMember(apex) && waits.waitOr(zone, PLAIN) === WAIT ? RECEIVE : PLAIN;
  }

  if (isKeyState(state)) return decideByKeyState(sources, waits, zone, state);

  // A zone with our signatures or an unreadable state is never served unsigned (O2).
  if (isOurs) {
    return {
      kind: "blocked",
      fault: state ?? stepper.obstacleOf(apex) ?? createLostStateFault(apex),
    };
  }

  return decideFirstSigning(sources, waits, zone);
}

/** A zone with a key state is signed by it (O1), and waits if its keys are being fetched (O4). */
function decideByKeyState(
  sources: OrderSources,
  waits: KeyWaits,
  zone: Zone,
  state: KeyState,
): SigningOrder {
  const order = makeSignOrder(sources, zone.apex, state);
  const isFetchingKeys = order.kind === "blocked" && order.fault.key === "DNSSEC_KEY_AWAITED";
  if (isFetchingKeys) return waits.waitOr(zone, order);
  waits.forget(zone.apex);
  return order;
}

/** A zone without keys waits for its first ones (O3). */
function decideFirstSigning({ stepper }: OrderSources, waits: KeyWaits, zone: Zone): SigningOrder {
  const { apex } = zone;
  const obstacle = stepper.obstacleOf(apex);
  const mustWait = mayEndSoon(obstacle) && waits.waitOr(zone, PLAIN) === WAIT;
  // These keys are not merely late: they cannot be made, or must come from the other signer. So
  // they are no work in progress (O6).
  if (!mayEndSoon(obstacle) || comesFromOtherSigner(zone)) waits.stopExpecting(apex);
  if (mustWait) return WAIT;

  if (findSigningPolicy(zone)?.awaitsImport)
    return { kind: "blocked", fault: obstacle ?? createNotImportedFault(apex) };
  if (comesFromOtherSigner(zone))
    return { kind: "blocked", fault: obstacle ?? createNoKeysFault("DNSSEC_KEY_AWAITED", apex) };
  // New keys are saved only after the parent was seen without a DS.
  if (obstacle?.key === "DNSSEC_KEY_UNSAVED" && !stepper.isOrphan(apex)) return PLAIN;

  // A start waits for a zone with DNSSEC_KEY_AWAITED, so that fault must end.
  const key = waits.isExpected(apex) ? "DNSSEC_KEY_AWAITED" : "DNSSEC_NO_KEYS";
  return { kind: "plain", ifNewlyUnsigned: obstacle ?? createNoKeysFault(key, apex) };
}

/** Whether a zone with this obstacle still waits for its first keys, as it does for a silent parent. */
export const mayEndSoon = (obstacle: Fault | null): boolean =>
  obstacle === null || obstacle.key === "DNSSEC_NO_KEYS";

const findSigningPolicy = ({ dnssec }: Zone) => (typeof dnssec === "object" ? dnssec : null);

/**
 * Whether another signer has signed the zone so far: its keys are to be imported, or Azimuth
 * replaces the signatures of its primary.
 */
function comesFromOtherSigner(zone: Zone): boolean {
  const policy = findSigningPolicy(zone);
  return Boolean(policy?.awaitsImport || policy?.replacesSignatures);
}

/**
 * Tracks the zones that wait for keys, with two time limits that begin together. A zone is
 * "waiting" for FIRST_KEYS_MS, and then "late": its order changes (O3, O4). It is "expected" for
 * KEYS_PATIENCE_MS, and then "missed": reloads stop waiting for it (O6).
 */
class KeyWaits {
  readonly late = new Set<string>();
  readonly missed = new Set<string>();
  /** Both maps are in the order of their times, the earliest first. */
  readonly #waitingSince = new Map<string, number>();
  readonly #expectedUntil = new Map<string, number>();
  readonly #sources: OrderSources;

  constructor(sources: OrderSources) {
    this.#sources = sources;
  }

  waitOr({ apex, isFromApi }: Zone, afterwards: SigningOrder): SigningOrder {
    if (this.late.has(apex)) return afterwards;
    if (this.#waitingSince.has(apex)) return WAIT;

    const { now, keyring } = this.#sources;
    this.#waitingSince.set(apex, now());
    // No reload or revision waits for a zone of the API.
    if (!isFromApi && keyring.isSigner()) this.#expectedUntil.set(apex, now() + KEYS_PATIENCE_MS);
    return WAIT;
  }

  takeOverdue(): string[] {
    const { now } = this.#sources;
    const overdue = new Set<string>();
    for (const [apex, until] of this.#expectedUntil) {
      if (now() < until) break;
      this.#expectedUntil.delete(apex);
      this.missed.add(apex);
      overdue.add(apex);
    }

    for (const [apex, since] of this.#waitingSince) {
      if (now() - since < FIRST_KEYS_MS) break;
      this.#waitingSince.delete(apex);
      this.late.add(apex);
      overdue.add(apex);
    }
    return [...overdue];
  }

  isExpected(apex?: string): boolean {
    return apex === undefined ? this.#expectedUntil.size > 0 : this.#expectedUntil.has(apex);
  }

  stopExpecting(apex: string): void {
    this.#expectedUntil.delete(apex);
    this.missed.delete(apex);
  }

  forget(apex: string): void {
    this.stopExpecting(apex);
    this.#waitingSince.delete(apex);
    this.late.delete(apex);
  }
}

function createNoKeysFault(key: FaultKey, apex: string): Fault {
  const detail = `${apex} has no keys yet, and is not served without signatures`;
  return fault(key, { file: "", line: 0, column: 0 }, detail);
}

function createLostStateFault(apex: string): Fault {
  const detail = `${apex} is signed, but the store has no state of its keys: restore it from a backup. If the keys are lost, have the DS removed and run \`azimuth dnssec confirm no-ds ${apex}\``;
  return fault("DNSSEC_STATE_UNREADABLE", { file: "", line: 0, column: 0 }, detail);
}

function makeSignOrder(sources: OrderSources, apex: string, state: KeyState): SigningOrder {
  const { keyring, clock } = sources;
  const privateKeys = keyring.privateKeysOf(apex, signingKeyIds(state));
  if ("detail" in privateKeys) return { kind: "blocked", fault: privateKeys };

  // After a long stop, signatures by the time of the last run could have expired already.
  if (!isWithinReserve(state.schedule, clock.unconfirmedSecs())) return WAIT;

  // While the clock is in doubt, the signatures have to be valid at each time that may be the right one.
  const spec = backdate(
    prolong(signingSpecFromState(state), clock.aheadSecs()),
    clock.behindSecs(),
  );
  const variantsMax = sources.variantsMax();
  return { kind: "sign", spec, privateKeys, nowSecs: clock.nowSecs(), variantsMax };
}

/**
 * Signatures are renewed at the age `renewSecs`, so the rest of their validity is a reserve. It does
 * no harm if the real time is later by half of that.
 */
const isWithinReserve = ({ validitySecs, renewSecs }: Schedule, aheadSecs: number): boolean =>
  aheadSecs <= (validitySecs - renewSecs) / 2;

/** Extends the validity by whole days, so that the signatures also hold if the real time is `aheadSecs` later. */
function prolong(spec: SigningSpec, aheadSecs: number): SigningSpec {
  const { schedule } = spec;
  const { validitySecs } = schedule;
  const isImplausible = aheadSecs > Math.max(PROLONG_SECS_MAX, validitySecs);
  if (isWithinReserve(schedule, aheadSecs) || isImplausible) return spec;

  const prolongedSecs = validitySecs + roundUpToDays(aheadSecs);
  return { ...spec, schedule: { ...schedule, validitySecs: prolongedSecs } };
}

/** Moves the inception back, so that the signatures also hold if the real time is `behindSecs` earlier. */
function backdate(spec: SigningSpec, behindSecs: number): SigningSpec {
  if (behindSecs <= JUMP_SECS || behindSecs > BACKDATE_SECS_MAX) return spec;
  return { ...spec, backdatedSecs: roundUpToDays(behindSecs) };
}

/**
 * Rounds to the nearest day, and adds one, in seconds. A jump of 3 days is measured as a little
 * more or less, and both give 4 days.
 */
const roundUpToDays = (secs: number): number => (Math.round(secs / DAY_SECS) + 1) * DAY_SECS;
