// SPDX-License-Identifier: Apache-2.0
/**
 * The signing stage of the loop. When keys, policies or the time have changed, it queues a
 * "review" of a zone's signatures. src/reconciler/core/next-signing.ts decides what the review
 * leads to, and signing-steps.ts does that. A zone has up to three versions at once: the draft,
 * the one that waits for publication, and the served one. It is signed for every answer of the
 * steering in force, and of the wanted one.
 *
 * Example: an edit gives a draft, and the review returns `sign`. The result goes to the core. The next review
 * finds nothing left to sign, and sets the alarm for the renewal.
 *
 * Invariants
 *   unsigned-is-dropped   A draft that cannot be signed is dropped, and built again when the cause may be gone.
 *   same-table            A result counts only for the table that it was made from, whose segments it may leave out.
 */
import { type Fault } from "../../base/common/faults.ts";
import { isDigestOnly } from "../../serving/sign/windows.ts";
import type { SignedFacts } from "../../serving/table/signed-facts.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { type SigningJob, type SigningOrder } from "../core/next-signing.ts";
import type { Jobs } from "../core/serving.ts";
import { requestSigningReview, retrySigning } from "../core/zone-work.ts";
import { createAlarms } from "./alarms.ts";
import { type LoopParts } from "./parts.ts";
import type { Work } from "./queue.ts";
import { runSigningStep, type SigningState } from "./signing-steps.ts";

/** The state of zones that are to be signed, and have no keys yet. */
export interface FirstKeys {
  /** The keys are on their way, and the zone is unsigned or not served meanwhile. */
  readonly areAwaited: Jobs["awaitsKeys"];
  /** Why this machine cannot save the keys of the zone. Without an apex: of any zone of the configuration. */
  readonly whyUnsaved: (apex?: string) => Fault | null;
  /** Zones whose keys did not come in time since `forgetMissed`, and are still missing. */
  readonly missed: () => readonly string[];
  readonly forgetMissed: () => void;
}

export interface Signing {
  /**
   * Sets the source of signing orders and the state of first keys. An order says whether and how a
   * zone is signed. `orderOf` is called for each version of each zone.
   */
  use(orderOf: (zone: Zone) => SigningOrder, keys?: FirstKeys): void;
  readonly keys: FirstKeys;
  /** The signing orders of these zones may have changed. Renewals and changed policies need no call. */
  changed(apexes: Iterable<string>): void;
  /** How the served version is signed; null if it is not. */
  factsOf(apex: string): SignedFacts | null;
  /** The served serial without the offset that signing adds, from which changes count. Null without such a zone. */
  sourceSerial(apex: string): number | null;
  /** Why the zone is not signed as it is wanted. */
  faultOf(apex: string): Fault | null;
  /** The warnings of the last signing. After an edit they cover only the changed names and the apex. */
  listWarnings(apex: string): readonly Fault[];
  /** The listener is called when another signed version is served. */
  onServed(listener: (apex: string) => void): void;
  /** The listener is called when the result of `faultOf` changes. */
  onFault(listener: (apex: string) => void): void;
  /** The zones that were signed in the table when this thread began. */
  readonly signedAtStart: ReadonlySet<string>;
  signaturesMade(): number;
}

/** The methods that only the loop calls. */
export interface SigningStage extends Signing {
  keys: FirstKeys;
  orderOf(zone: Zone): SigningOrder;
  /** False if the job has to wait. */
  run(work: Work, job: SigningJob): boolean;
  /** Called after a new configuration, whose policies may need other signatures. */
  configured(): void;
  /** Called when these zones were added, replaced or removed, or are served with other steering. */
  published(apexes: readonly string[]): void;
  tick(): void;
}

export function createSigning(parts: LoopParts, isReceived: (apex: string) => boolean) {
  const { core, table, queue } = parts;
  const state: SigningState = {
    ...parts,
    alarms: createAlarms(),
    warnings: new Map(),
    faultListeners: [],
    signaturesMade: 0,
  };
  const servedListeners: ((apex: string) => void)[] = [];

  const signedAtStart = new Set<string>();
  // `versions` has, by policy id, the versions of that policy whose answers the zone has signatures for.
  for (const [apex, { versions }] of table.allSigned()) {
    const hasSteeredAnswers = Object.keys(versions).length > 0;
    if (hasSteeredAnswers) core.signedVersions.set(apex, versions);
    signedAtStart.add(apex);
  }
  const unreviewedSinceStart = [...signedAtStart];
  // Only the zones that this server signs have an alarm.
  const filterSignedHere = state.alarms.among;

  const stage: SigningStage = {
    signedAtStart,
    /** These two defaults leave all zones unsigned, until `use` replaces them. */
    orderOf: () => ({ kind: "plain" }),
    keys: { areAwaited: () => false, whyUnsaved: () => null, missed: () => [], forgetMissed() {} },
    use(orderOf, keys) {
      stage.orderOf = orderOf;
      if (keys !== undefined) stage.keys = keys;
    },
    signaturesMade: () => state.signaturesMade,
    listWarnings: (apex) => state.warnings.get(apex) ?? [],
    onFault: (listener) => void state.faultListeners.push(listener),
    onServed: (listener) => void servedListeners.push(listener),
    changed: (apexes) => queue.want([...apexes], retrySigning),
    factsOf: table.factsOf,
    sourceSerial(apex) {
      const serial = core.zones.get(apex)?.serial;
      const offset = table.factsOf(apex)?.serialOffset ?? 0;
      // `>>> 0` wraps the result to 32 bits, as for any serial.
      return serial === undefined ? null : (serial - offset) >>> 0;
    },
    faultOf: (apex) =>
      queue.works.get(apex)?.signing?.fault ?? core.signingFaults.get(apex) ?? null,
    run: (work, job) => runSigningStep(state, work, job),
    configured() {
      // Other policies may end the fault of a steered zone.
      const mayRecover = ({ apex, signing }: Work) =>
        signing?.fault && core.zones.get(apex)?.zone.steered.length !== 0;
      stage.changed(Array.from(queue.works.values().filter(mayRecover), ({ apex }) => apex));

      const waitingSigned = filterSignedHere(core.zones.waiting.keys());
      queue.want(
        [...core.signedVersions.keys(), ...waitingSigned, ...unreviewedSinceStart.splice(0)],
        requestSigningReview,
      );
    },
    published(apexes) {
      const signed = filterSignedHere(apexes);
      // A zone that only has a ZONEMD digest goes through the signer too, but does not concern the listeners.
      const concernsDnssec = (apex: string): boolean =>
        !isDigestOnly(table.zoneOf(apex)?.header.signing?.facts ?? null);
      for (const apex of [...signed.filter(concernsDnssec), ...apexes.filter(isReceived)])
        for (const listener of servedListeners) listener(apex);
      queue.want(signed, requestSigningReview);
    },
    tick: () => queue.want(state.alarms.ringing(), requestSigningReview),
  };
  return stage;
}
