// SPDX-License-Identifier: Apache-2.0
/** Connects the clock, the keys, their steps and the signing stage, on a server that has signed zones. */

import type { Fault } from "../../base/faults.ts";
import type { SortedList } from "../../base/sorted-list.ts";
import { signingOf } from "../../config/node/section.ts";
import { nameFromText, nameToText } from "../../dns/names.ts";
import { warned } from "../../documents/symptom.ts";
import type { SigningOrder } from "../../reconcile/next-signing.ts";
import type { ServingView } from "../../reconcile/serving.ts";
import { apexOf, zoneAt, zoneChanges } from "../../resource/changes.ts";
import type { Zone } from "../../resource/types.ts";
import type { Host, Service } from "../../service-host/service.ts";
import { isKeyState, signingKeyIds } from "../../sign/key-state.ts";
import { dateText } from "../../sign/key-status.ts";
import { currentRoot } from "../../table/publish.ts";
import { servedZone } from "../../table/zone-records.ts";
import { type KeptClock, openClock } from "./clock-file.ts";
import { type Keyring, openKeyring } from "./keyring.ts";
import { createOrders, type Orders, wantsSigning } from "./orders.ts";
import {
  createExpiryReport,
  dnssecFamilies,
  doubtText,
  zoneSymptoms,
  zoneWarnings,
} from "./reports.ts";
import { KEYS_LATE, standingOf, troubleOf, type ZoneFacts } from "./standing.ts";
import { createStepper, type Stepper } from "./stepper.ts";
import { createWatch, type Watch } from "./watch.ts";

type Hooks = Pick<
  Required<Service>,
  | ("configured" | "tick" | "onCommand" | "onTransition" | "onStore" | "storeLags" | "close")
  | (
      | "metrics"
      | "warnings"
      | "symptoms"
      | "reportPart"
      | "zonePart"
      | "zoneTrouble"
      | "rowsOfDeletion"
    )
>;

export interface Parts {
  readonly host: Host;
  readonly clock: KeptClock;
  readonly keyring: Keyring;
  readonly stepper: Stepper;
  readonly orders: Orders;
  readonly watch: Watch;
  /** Null for a zone that has nothing to do with signing. */
  readonly factsOf: (apex: string) => ZoneFacts | null;
  /** The orders of these zones may differ now. */
  readonly changed: (apexes: readonly string[]) => void;
}

export interface Dnssec extends Hooks, Parts {
  orderOf(zone: Zone): SigningOrder;
  /** The operator says that the wall clock is right. */
  confirmClock(): Promise<void>;
}

/** Gives the zones that have a policy. */
type Wanted = (zones: SortedList<Zone>) => ReadonlyMap<string, Zone>;

export function openDnssec(host: Host, wanted: Wanted): Dnssec {
  const parts = openParts(host);
  const { clock, keyring, stepper, orders, watch, changed } = parts;
  const followClock = createClockFollower(parts);
  const checkKeys = createKeyCheck(parts);
  const follow = createFollower(parts, wanted);
  const signedUntil = createExpiryReport(watch, host.now);
  return {
    ...parts,
    orderOf: orders.of,
    configured(loaded, state) {
      stepper.configured(loaded, state);
      follow(state.zones, signingOf(loaded.node).variantsMax);
    },
    tick() {
      followClock();
      stepper.tick();
      changed(orders.overdue());
      checkKeys();
      watch.update();
    },
    onTransition({ kind, subject }) {
      // The signing stage does not report the versions of a zone without keys.
      if (kind === "zone" && watch.troubled.has(subject)) watch.changed([subject]);
    },
    onCommand(command) {
      if (command.kind === "cluster-clock") clock.setCluster(command.offsetMs / 1000);
    },
    onStore(changes) {
      keyring.onStore(changes);
      stepper.onStore(changes);
    },
    storeLags: stepper.storeLags,
    reportPart() {
      // Servers without keys would only repeat them.
      const own = keyring.isSigner() && {
        warnings: [...zoneWarnings(watch.troubled), ...keyring.warnings()],
      };
      return { ...stepper.reportPart(), ...signedUntil(), ...own };
    },
    rowsOfDeletion: stepper.rowsOfDeletion,
    warnings: () => [...zoneWarnings(watch.troubled), ...otherWarnings(parts)],
    *symptoms() {
      yield* warned("signing", otherWarnings(parts));
      yield* zoneSymptoms(watch.zones);
    },
    metrics() {
      const { signing, publisher } = host.loop;
      const named = Array.from(publisher.zoneTallies.zones.values(), (apex) => nameToText(apex));
      const signatures = signing.signaturesMade();
      return dnssecFamilies({ watch, named, signatures, doubt: clock.doubt() });
    },
    zonePart(apex) {
      const known = parts.factsOf(apex);
      if (known === null) return {};
      const { phase, condition, expiresAt } = standingOf(known, clock.nowSecs());
      const until = expiresAt === Infinity ? null : dateText(expiresAt);
      return { dnssec: { phase, condition, expiresAt: until } };
    },
    zoneTrouble: (apex) => troubleOf(watch.troubled.get(apex)),
    async confirmClock() {
      clock.confirm();
      followClock();
      await clock.save(true);
    },
    async close() {
      await stepper.close();
      keyring.close();
      await clock.save(true);
    },
  };
}

function otherWarnings({ clock, keyring }: Parts): readonly string[] {
  const doubt = clock.doubt();
  return [...(doubt === null ? [] : [doubtText(doubt)]), ...keyring.warnings()];
}

function openParts(host: Host): Parts {
  const { loop, configuration, transitions, now } = host;
  const { signing } = loop;
  const clock = openClock(host);
  const keyring = openKeyring(host);
  const stepper = createStepper(host, keyring, clock);
  /** Zones that may have signatures of ours. It spares all others a look into the table. */
  const signed = new Set(signing.signedAtStart);
  const isSigned = (apex: string): boolean =>
    signed.has(apex) && (signing.factsOf(apex)?.windows.length ?? 0) > 0;
  const variantsMax = (): number => signingOf(configuration.state.loaded.node).variantsMax;
  const isUnsignedThere = loop.received.isUnsigned;
  const orders = createOrders({
    stepper,
    keyring,
    clock,
    isSigned,
    isUnsignedThere,
    isMember: (apex) => Boolean(host.catalogs.memberOf(apex)),
    variantsMax,
    now,
  });
  const factsOf = (apex: string): ZoneFacts | null => {
    const zone = zoneAt(loop.core.desired, apex);
    if (zone === undefined || zone.forward !== undefined) return null;
    const state = stepper.stateOf(apex);
    const isNew = state === null && !isSigned(apex);
    if (isNew && !wantsSigning(zone)) return null;
    const late = isNew && orders.isLate(apex) ? KEYS_LATE : null;
    const ofSigner = isNew && isUnsignedThere(apex) ? NO_KEYS_THERE : null;
    const obstacle = (isNew ? stepper.obstacleOf(apex)?.detail : null) ?? ofSigner ?? late;
    const fault = signing.faultOf(apex) ?? lackOfRoom(loop.serving, apex);
    const facts = signing.factsOf(apex);
    const isSignedElsewhere = !facts?.windows.length && hasSignatures(host, apex);
    return { zone, state, facts, fault, obstacle, isSignedElsewhere };
  };
  const watch = createWatch({ factsOf, nowSecs: clock.nowSecs, transitions });
  const changed = (apexes: readonly string[]): void => {
    if (apexes.length === 0) return;
    signing.changed(apexes);
    watch.changed(apexes);
  };
  keyring.onChange(changed);
  stepper.onChange(changed);
  loop.received.onUnsigned(changed);
  signing.onServed((apex) => {
    signed.add(apex);
    if (clock.aheadSecs() > 0) {
      const ends = signing.factsOf(apex)?.windows.map(({ expiration }) => expiration) ?? [];
      clock.lastExpirySecs = Math.max(clock.lastExpirySecs, ...ends);
    }
    watch.changed([apex]);
  });
  signing.onFault((apex) => watch.changed([apex]));
  return { host, clock, keyring, stepper, orders, watch, factsOf, changed };
}

function hasSignatures({ memory: { table, control } }: Host, apex: string): boolean {
  return servedZone(table, currentRoot(control), nameFromText(apex)!)?.signed === true;
}

const NO_KEYS_THERE = "the signing server has made no keys for this zone: see `azimuth fleet`";

/** Its next version is signed, but does not fit. */
function lackOfRoom(serving: ServingView, apex: string): Fault | null {
  const full = serving.refusalOf(apex).find(({ key }) => key === "TABLE_FULL");
  if (full === undefined) return null;
  return {
    ...full,
    detail: `the table has no room for the signed version of ${apex}: raise node.limits.tableMiB`,
  };
}

/** Gives the function that takes each configuration. */
function createFollower(parts: Parts, wanted: Wanted) {
  const { host, stepper, orders, watch, changed } = parts;
  let last: { readonly zones: SortedList<Zone>; readonly variantsMax: number } | null = null;
  return (zones: SortedList<Zone>, variantsMax: number): void => {
    const before = last;
    last = { zones, variantsMax };
    if (before === null) {
      const { signedAtStart } = host.loop.signing;
      const all = new Set([...wanted(zones).keys(), ...stepper.states().keys(), ...signedAtStart]);
      changed([...all]);
      return;
    }
    const { removed, put } = zoneChanges(before, last);
    const isKnown = (apex: string): boolean =>
      watch.zones.has(apex) || stepper.stateOf(apex) !== null || wantsSigning(zoneAt(before, apex));
    const others = put.filter((zone) => wantsSigning(zone) || isKnown(zone.apex));
    const gone = removed.filter(isKnown);
    for (const apex of gone) orders.forget(apex);
    for (const zone of others) if (!wantsSigning(zone)) orders.forget(zone.apex);
    changed([...gone, ...others.map(apexOf)]);
    if (before.variantsMax !== variantsMax) changed([...watch.troubled.keys()]);
  };
}

/** Gives the function that notices when the clock comes into doubt, or is trusted again. */
function createClockFollower({ host, clock, watch, changed }: Parts): () => void {
  let last = { word: "trusted", isTrusted: true, spanSecs: 0 };
  return () => {
    const [doubt, isTrusted] = [clock.doubt(), clock.isTrusted()];
    const spanSecs = clock.aheadSecs() - clock.behindSecs();
    const word = doubt === null ? "trusted" : "doubted";
    const isSame = word === last.word && isTrusted === last.isTrusted;
    if (isSame && Math.abs(spanSecs - last.spanSecs) < 60) return void clock.save();
    const reason = doubt === null ? "signing follows the clock again" : doubtText(doubt);
    const turn = { from: last.word, to: word, reason };
    host.transitions.record({ atMs: Date.now(), kind: "dnssec", subject: "clock", ...turn });
    last = { word, isTrusted, spanSecs };
    changed([...watch.zones.keys()]);
    void clock.save(true);
  };
}

/** From one check of all key files to the next. Milliseconds. */
const KEY_CHECK_MS = 10_000;

/** Reads the keys of one zone at each call. A lost file would otherwise be noticed at the next renewal. */
function createKeyCheck({ host, keyring, stepper, watch, changed }: Parts): () => void {
  let round = watch.zones.keys();
  let begunAt = host.now();
  return () => {
    const apex = round.next().value;
    if (apex === undefined) {
      if (host.now() - begunAt >= KEY_CHECK_MS) [round, begunAt] = [watch.zones.keys(), host.now()];
      return;
    }
    const state = stepper.stateOf(apex);
    if (!isKeyState(state) || !keyring.isSigner() || host.loop.signing.faultOf(apex)) return;
    if ("detail" in keyring.privateKeysOf(apex, signingKeyIds(state))) changed([apex]);
  };
}
