// SPDX-License-Identifier: Apache-2.0
/**
 * Creates the parts of signing and connects them. service.ts loads this file when a zone needs it.
 *
 *   clock     the time that signing trusts
 *   keyring   the private keys
 *   stepper   the key state of each zone, and its rollovers
 *   orders    decide from these three how the job loop signs a zone
 *   watch     the condition of each signed zone, for status, warnings and metrics
 */

import type { Fault } from "../../base/common/faults.ts";
import type { SortedList } from "../../base/common/sorted-list.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { SigningOrder } from "../../reconciler/core/next-signing.ts";
import type { ServingView } from "../../reconciler/core/serving.ts";
import type { Host, Service } from "../../reconciler/service-host/service.ts";
import { isKeyState, signingKeyIds } from "../../serving/sign/key-state.ts";
import { dateText } from "../../serving/sign/key-status.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { servedZone } from "../../serving/table/zone-records.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { apexOf, diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { type KeptClock, openSigningClock } from "./clock-file.ts";
import { type Keyring, openKeyring } from "./keyring.ts";
import { createOrders, mayEndSoon, type Orders, wantsSigning } from "./orders.ts";
import {
  collectDnssecMetrics,
  createExpiryReport,
  describeClockDoubt,
  listSigningSymptoms,
  listSigningWarnings,
} from "./reports.ts";
import { createStepper, type Stepper } from "./stepper.ts";
import {
  assessZoneSigning,
  type KeysObstacle,
  summaryToTrouble,
  type ZoneFacts,
} from "./summary.ts";
import { createWatch, type Watch } from "./watch.ts";

type Hooks = Pick<
  Required<Service>,
  | "configured"
  | "tick"
  | "onCommand"
  | "onTransition"
  | "onStore"
  | "storeLags"
  | "close"
  | "metrics"
  | "warnings"
  | "symptoms"
  | "reportPart"
  | "zonePart"
  | "zoneTrouble"
  | "rowsOfDeletion"
>;

export interface Parts {
  readonly host: Host;
  readonly clock: KeptClock;
  readonly keyring: Keyring;
  readonly stepper: Stepper;
  readonly orders: Orders;
  readonly watch: Watch;
  /** Null for a zone that is neither signed nor meant to be. */
  readonly factsOf: (apex: string) => ZoneFacts | null;
  /**
   * Makes the job loop and the watch reconsider these zones, because their orders may have changed.
   */
  readonly changed: (apexes: readonly string[]) => void;
}

export interface Dnssec extends Hooks, Parts {
  decideOrder(zone: Zone): SigningOrder;
  /** Accepts the wall clock, after the operator has confirmed that it is right. */
  confirmClock(): Promise<void>;
}

type SelectSigned = (zones: SortedList<Zone>) => ReadonlyMap<string, Zone>;

export function openDnssec(host: Host, selectSigned: SelectSigned): Dnssec {
  const parts = openParts(host);
  const { clock, keyring, stepper, orders, watch, changed } = parts;
  const trackClock = createClockTracker(parts);
  const checkKeys = createKeyCheck(parts);
  const trackConfig = createConfigTracker(parts, selectSigned);
  const reportExpiry = createExpiryReport(watch, host.now);

  return {
    ...parts,
    decideOrder: orders.decide,
    configured(loaded, state) {
      stepper.configured(loaded, state);
      trackConfig(state.zones, loaded.node.signing.variantsMax);
    },
    tick() {
      trackClock();
      stepper.tick();
      changed(orders.overdue());
      checkKeys();
      watch.update();
    },
    onTransition({ kind, subject }) {
      // Signing reports no new versions of a zone without keys. So a troubled zone is assessed
      // again at each of its transitions.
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
      // Servers without keys would only repeat the warnings of their signer.
      const signerPart = keyring.isSigner() && {
        warnings: [...listSigningWarnings(watch.troubled), ...keyring.warnings()],
      };
      return { ...stepper.reportPart(), ...reportExpiry(), ...signerPart };
    },
    rowsOfDeletion: stepper.rowsOfDeletion,
    warnings: () => [...listSigningWarnings(watch.troubled), ...listServerWarnings(parts)],
    *symptoms() {
      yield* symptomsFromWarnings("signing", listServerWarnings(parts));
      yield* listSigningSymptoms(watch.zones);
    },
    metrics() {
      const { signing, publisher } = host.loop;
      const named = Array.from(publisher.zoneTallies.zones.values(), (apex) => nameToText(apex));
      const signatures = signing.signaturesMade();
      return collectDnssecMetrics({ watch, named, signatures, doubt: clock.doubt() });
    },
    zonePart(apex) {
      const facts = parts.factsOf(apex);
      if (facts === null) return {};

      const { phase, condition, expiresAt } = assessZoneSigning(facts, clock.nowSecs());
      const until = expiresAt === Infinity ? null : dateText(expiresAt);
      return { dnssec: { phase, condition, expiresAt: until } };
    },
    zoneTrouble: (apex) => summaryToTrouble(watch.troubled.get(apex)),
    async confirmClock() {
      clock.confirm();
      trackClock();
      // `true` saves at once.
      await clock.save(true);
    },
    async close() {
      await stepper.close();
      keyring.close();
      await clock.save(true);
    },
  };
}

function listServerWarnings({ clock, keyring }: Parts): readonly string[] {
  const doubt = clock.doubt();
  return [...(doubt === null ? [] : [describeClockDoubt(doubt)]), ...keyring.warnings()];
}

function openParts(host: Host): Parts {
  const { loop, configuration, transitions, now } = host;
  const { signing } = loop;
  const clock = openSigningClock(host);
  const keyring = openKeyring(host);
  const stepper = createStepper(host, keyring, clock);

  /** The zones that may have our signatures. All other zones need no lookup in the table. */
  const maybeSigned = new Set(signing.signedAtStart);
  // A version with our signatures has at least one window, a group of signatures that expire
  // together.
  const isSigned = (apex: string): boolean =>
    maybeSigned.has(apex) && (signing.factsOf(apex)?.windows.length ?? 0) > 0;
  const orders = createOrders({
    stepper,
    keyring,
    clock,
    isSigned,
    isUnsignedThere: loop.received.isUnsigned,
    isMember: (apex) => Boolean(host.catalogs.memberOf(apex)),
    variantsMax: () => configuration.state.loaded.node.signing.variantsMax,
    now,
  });

  const factSources = { host, stepper, orders, isSigned };
  const factsOf = (apex: string): ZoneFacts | null => gatherFacts(factSources, apex);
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
    maybeSigned.add(apex);
    // While the true time may be later, signatures are made valid for longer. Remember when those
    // expire.
    if (clock.aheadSecs() > 0) {
      const expiries = signing.factsOf(apex)?.windows.map(({ expiration }) => expiration) ?? [];
      clock.lastExpirySecs = Math.max(clock.lastExpirySecs, ...expiries);
    }
    watch.changed([apex]);
  });
  signing.onFault((apex) => watch.changed([apex]));
  return { host, clock, keyring, stepper, orders, watch, factsOf, changed };
}

interface FactSources extends Pick<Parts, "host" | "stepper" | "orders"> {
  readonly isSigned: (apex: string) => boolean;
}

function gatherFacts(sources: FactSources, apex: string): ZoneFacts | null {
  const { host, stepper, isSigned } = sources;
  const { core, signing, serving } = host.loop;
  const zone = findZoneByApex(core.desired, apex);
  if (zone === undefined || zone.forward !== undefined) return null;

  const state = stepper.stateOf(apex);
  const wasNeverSigned = state === null && !isSigned(apex);
  if (wasNeverSigned && !wantsSigning(zone)) return null;

  const obstacle = wasNeverSigned ? whyNoFirstKeys(sources, apex) : null;
  const fault = signing.faultOf(apex) ?? findTableFull(serving, apex);
  const facts = signing.factsOf(apex);
  const isSignedElsewhere = !facts?.windows.length && hasSignatures(host, apex);
  return { zone, state, facts, fault, obstacle, isSignedElsewhere };
}

/** Null while the zone is still within its wait for the keys. */
function whyNoFirstKeys({ host, stepper, orders }: FactSources, apex: string): KeysObstacle | null {
  const obstacle = stepper.obstacleOf(apex);
  if (obstacle !== null && (orders.isLate(apex) || !mayEndSoon(obstacle)))
    return { kind: "failed", text: obstacle.detail };
  if (host.loop.received.isUnsigned(apex)) {
    const text = "the signing server has made no keys for this zone: see `azimuth fleet`";
    return { kind: "failed", text };
  }
  return orders.isLate(apex) ? { kind: "late", text: "its first keys are not made yet" } : null;
}

function hasSignatures({ memory: { table, control } }: Host, apex: string): boolean {
  return servedZone(table, currentRoot(control), nameFromText(apex)!)?.signed === true;
}

/** Returns the fault of a zone whose next version is signed, but does not fit into the table. */
function findTableFull(serving: ServingView, apex: string): Fault | null {
  const full = serving.refusalOf(apex).find(({ key }) => key === "TABLE_FULL");
  if (full === undefined) return null;
  return {
    ...full,
    detail: `the table has no room for the signed version of ${apex}: raise node.limits.tableMiB`,
  };
}

function createConfigTracker(parts: Parts, selectSigned: SelectSigned) {
  const { host, stepper, orders, watch, changed } = parts;
  let last: { readonly zones: SortedList<Zone>; readonly variantsMax: number } | null = null;

  return (zones: SortedList<Zone>, variantsMax: number): void => {
    const before = last;
    last = { zones, variantsMax };
    if (before === null) {
      const { signedAtStart } = host.loop.signing;
      const all = [...selectSigned(zones).keys(), ...stepper.states().keys(), ...signedAtStart];
      changed([...new Set(all)]);
      return;
    }

    const { removed, put } = diffZones(before, last);
    const isKnown = (apex: string): boolean =>
      watch.zones.has(apex) ||
      stepper.stateOf(apex) !== null ||
      wantsSigning(findZoneByApex(before, apex));
    const edited = put.filter((zone) => wantsSigning(zone) || isKnown(zone.apex));
    const gone = removed.filter(isKnown);
    for (const apex of gone) orders.forget(apex);
    for (const zone of edited) if (!wantsSigning(zone)) orders.forget(zone.apex);
    changed([...gone, ...edited.map(apexOf)]);

    // A zone that needed too many signatures may be within the new limit.
    if (before.variantsMax !== variantsMax) changed([...watch.troubled.keys()]);
  };
}

/** A smaller change of the clock's possible error needs no new orders. Seconds. */
const CLOCK_CHANGE_SECS_MIN = 60;

/** The returned function notices when the clock comes into doubt or is trusted again, and asks for new orders. */
function createClockTracker({ host, clock, stepper, watch, changed }: Parts): () => void {
  let last = { status: "trusted", isTrusted: clock.isTrusted(), errorSecs: 0 };

  return () => {
    const doubt = clock.doubt();
    const isTrusted = clock.isTrusted();
    // How much later (positive) or earlier than the signing time the true time may be.
    const errorSecs = clock.aheadSecs() - clock.behindSecs();
    const status = doubt === null ? "trusted" : "doubted";
    const hasSameStatus = status === last.status && isTrusted === last.isTrusted;
    const hasSameError = Math.abs(errorSecs - last.errorSecs) < CLOCK_CHANGE_SECS_MIN;
    // Without `true`, the clock is saved only if that is due.
    if (hasSameStatus && hasSameError) return void clock.save();

    const reason =
      doubt === null ? "the clock is trusted for signing again" : describeClockDoubt(doubt);
    const change = { from: last.status, to: status, reason };
    host.transitions.record({ atMs: Date.now(), kind: "dnssec", subject: "clock", ...change });
    last = { status, isTrusted, errorSecs };
    changed([...new Set([...watch.zones.keys(), ...stepper.states().keys()])]);
    void clock.save(true);
  };
}

/** The shortest time from one check of all key files to the next. Milliseconds. */
const KEY_CHECK_MS = 10_000;

/**
 * The returned function reads the keys of one zone at each call. Without it, a lost key file would be noticed
 * only at the next renewal of the signatures.
 */
function createKeyCheck({ host, keyring, stepper, watch, changed }: Parts): () => void {
  let round = watch.zones.keys();
  let roundBegunAt = host.now();

  return () => {
    const apex = round.next().value;
    if (apex === undefined) {
      if (host.now() - roundBegunAt < KEY_CHECK_MS) return;
      round = watch.zones.keys();
      roundBegunAt = host.now();
      return;
    }

    const state = stepper.stateOf(apex);
    if (!isKeyState(state) || !keyring.isSigner() || host.loop.signing.faultOf(apex)) return;

    // Only a fault has `detail`. A new order then reports it.
    const isUnreadable = "detail" in keyring.privateKeysOf(apex, signingKeyIds(state));
    if (isUnreadable) changed([apex]);
  };
}
