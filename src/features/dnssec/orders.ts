// SPDX-License-Identifier: Apache-2.0
/**
 * Says how each zone is to be signed (src/reconcile/next-signing.ts).
 *
 * Invariants
 *   O1  A zone with a row is signed by that row, whatever the configuration says.
 *   O2  A zone that is served with our signatures is never served unsigned for lack of its row or keys.
 *   O3  A zone that was never signed waits for its first keys for FIRST_KEYS_MS at most, and is then
 *       served unsigned until it has them. One that another server has signed is not served.
 *       Servers without keys do as their signer does.
 *   O4  One whose keys are being fetched waits as long, and is then blocked. A zone that waits holds up
 *       the change that it came with.
 *   O5  A zone whose signing is off needs no signer. Each server adds the offset of its serial.
 *   O6  Keys that are only late count as work in progress for KEYS_PATIENCE_MS, so that a busy server
 *       does not report such a zone as served, or as failed.
 */
import { type Fault, fault } from "../../base/faults.ts";
import type { SigningOrder } from "../../reconcile/next-signing.ts";
import { DAY_SECS } from "../../resource/signing.ts";
import type { Zone } from "../../resource/types.ts";
import { isKeyState, type KeyState, signingKeyIds, specOf } from "../../sign/key-state.ts";
import type { Schedule, SigningSpec } from "../../sign/types.ts";
import { JUMP_SECS, type SigningClock } from "./clock.ts";
import { notImported } from "./key-book.ts";
import type { Keyring } from "./keyring.ts";
import type { Stepper } from "./stepper.ts";

/** O3, O4. */
export const FIRST_KEYS_MS = 5000;
/** O6. It ends, since another signer may have met an obstacle. A reload waits a little longer. */
export const KEYS_PATIENCE_MS = 25_000;
/** A clock that is further ahead is wrong. Signatures for so long could be replayed for as long. Seconds. */
const PROLONG_SECS_MAX = 90 * DAY_SECS;

/** A clock that is further behind was never set. Seconds. */
const BACKDATE_SECS_MAX = 20 * 365 * DAY_SECS;

export interface OrderSources {
  readonly stepper: Pick<Stepper, "stateOf" | "obstacleOf">;
  readonly keyring: Pick<Keyring, "isSigner" | "privateKeysOf">;
  readonly clock: Pick<SigningClock, "nowSecs" | "aheadSecs" | "behindSecs">;
  /** The version in force has signatures of ours. */
  readonly isSigned: (apex: string) => boolean;
  /** On a server without keys: its signer serves the zone unsigned, by O3. */
  readonly isUnsignedThere: (apex: string) => boolean;
  /** Of a catalog. */
  readonly isMember: (apex: string) => boolean;
  readonly variantsMax: () => number;
  /** Milliseconds of the monotonic clock. */
  readonly now: () => number;
}

export interface Orders {
  of(zone: Zone): SigningOrder;
  /** Zones whose wait has ended since the last call. */
  overdue(): string[];
  isLate(apex: string): boolean;
  /** O6 */
  awaitsKeys(apex?: string): boolean;
  /** O6: the zones whose keys have not come in that time. Whoever has reported them clears it. */
  readonly missed: Set<string>;
  /** The zone is gone, or is not to be signed any more. */
  forget(apex: string): void;
}

const PLAIN: SigningOrder = { kind: "plain" };
const WAIT: SigningOrder = { kind: "wait" };
const RECEIVE: SigningOrder = { kind: "receive" };

export const wantsSigning = (zone: Zone | undefined): boolean => typeof zone?.dnssec === "object";

export function createOrders(sources: OrderSources): Orders {
  const { stepper, keyring, isSigned, now } = sources;
  /** When each began to wait, the earliest first. */
  const waiting = new Map<string, number>();
  const late = new Set<string>();
  /** O6: until when, the earliest first. */
  const expected = new Map<string, number>();
  const missed = new Set<string>();
  const waitOr = ({ apex, isFromApi }: Zone, otherwise: SigningOrder): SigningOrder => {
    if (late.has(apex)) return otherwise;
    if (waiting.has(apex)) return WAIT;
    waiting.set(apex, now());
    // No reload or revision has brought it.
    if (!isFromApi && keyring.isSigner()) expected.set(apex, now() + KEYS_PATIENCE_MS);
    return WAIT;
  };
  const forget = (apex: string): void => {
    expected.delete(apex);
    missed.delete(apex);
    waiting.delete(apex);
    late.delete(apex);
  };
  return {
    of(zone) {
      const { apex } = zone;
      if (zone.forward !== undefined) return PLAIN;
      const state = stepper.stateOf(apex);
      const isOurs = state !== null || isSigned(apex);
      if (!isOurs && !wantsSigning(zone)) return PLAIN;
      // O5
      const isOff =
        isKeyState(state) && state.phase === "off" && (state.isHandedOver || !wantsSigning(zone));
      const policy = typeof zone.dnssec === "object" ? zone.dnssec : null;
      const isMoving = policy?.awaitsImport || policy?.replacesSignatures;
      // The signatures of its primary are dropped already.
      if (isOff && policy?.replacesSignatures) return { kind: "blocked", fault: notImported(apex) };
      if (!isOff && !keyring.isSigner()) {
        if (isOurs || isMoving || !sources.isUnsignedThere(apex)) return RECEIVE;
        // No report of a signer says whether it knows a member yet, so its keys get their time here too.
        return sources.isMember(apex) && waitOr(zone, PLAIN) === WAIT ? RECEIVE : PLAIN;
      }
      if (isKeyState(state)) {
        const order = signOrder(sources, apex, state);
        const isAwaited = order.kind === "blocked" && order.fault.key === "DNSSEC_KEY_AWAITED";
        if (!isAwaited) forget(apex);
        return isAwaited ? waitOr(zone, order) : order;
      }
      // O2
      if (isOurs) {
        return { kind: "blocked", fault: state ?? stepper.obstacleOf(apex) ?? lostState(apex) };
      }
      const obstacle = stepper.obstacleOf(apex);
      const meanwhile: SigningOrder = isMoving
        ? {
            kind: "blocked",
            fault: obstacle ?? (policy?.awaitsImport ? notImported : noKeysYet)(apex),
          }
        : PLAIN;
      const order = obstacle === null ? waitOr(zone, meanwhile) : meanwhile;
      if (obstacle !== null || isMoving) for (const list of [expected, missed]) list.delete(apex);
      return order;
    },
    overdue() {
      for (const [apex, until] of expected) {
        if (now() < until) break;
        expected.delete(apex);
        missed.add(apex);
      }
      const ended: string[] = [];
      for (const [apex, since] of waiting) {
        if (now() - since < FIRST_KEYS_MS) break;
        waiting.delete(apex);
        late.add(apex);
        ended.push(apex);
      }
      return ended;
    },
    missed,
    isLate: (apex) => late.has(apex),
    awaitsKeys: (apex) => (apex === undefined ? expected.size > 0 : expected.has(apex)),
    forget,
  };
}

function noKeysYet(apex: string): Fault {
  const detail = `${apex} has no keys yet, and is not served without signatures`;
  return fault("DNSSEC_KEY_AWAITED", { file: "", line: 0, column: 0 }, detail);
}

function lostState(apex: string): Fault {
  const detail = `${apex} is signed, but the store has no state of its keys: restore it from a backup. If the keys are lost, have the DS removed and run \`azimuth dnssec confirm no-ds ${apex}\``;
  return fault("DNSSEC_STATE_UNREADABLE", { file: "", line: 0, column: 0 }, detail);
}

function signOrder(sources: OrderSources, apex: string, state: KeyState): SigningOrder {
  const { keyring, clock } = sources;
  const privateKeys = keyring.privateKeysOf(apex, signingKeyIds(state));
  if ("detail" in privateKeys) return { kind: "blocked", fault: privateKeys };
  const spec = backdated(prolonged(specOf(state), clock.aheadSecs()), clock.behindSecs());
  const variantsMax = sources.variantsMax();
  return { kind: "sign", spec, privateKeys, nowSecs: clock.nowSecs(), variantsMax };
}

/** What is added to the validity, so that signatures also hold if it is `aheadSecs` later. Whole days. */
function prolongation({ validitySecs, renewSecs }: Schedule, aheadSecs: number): number {
  const isHarmless = aheadSecs <= (validitySecs - renewSecs) / 2;
  if (isHarmless || aheadSecs > Math.max(PROLONG_SECS_MAX, validitySecs)) return 0;
  return wholeDaysAbove(aheadSecs);
}

function prolonged(spec: SigningSpec, aheadSecs: number): SigningSpec {
  const { schedule } = spec;
  const added = prolongation(schedule, aheadSecs);
  if (added === 0) return spec;
  return { ...spec, schedule: { ...schedule, validitySecs: schedule.validitySecs + added } };
}

function backdated(spec: SigningSpec, behindSecs: number): SigningSpec {
  if (behindSecs <= JUMP_SECS || behindSecs > BACKDATE_SECS_MAX) return spec;
  return { ...spec, backdatedSecs: wholeDaysAbove(behindSecs) };
}

/** Jumps of whole days are measured with an error in both directions. */
const wholeDaysAbove = (secs: number): number => (Math.round(secs / DAY_SECS) + 1) * DAY_SECS;
