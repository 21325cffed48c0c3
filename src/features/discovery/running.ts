// SPDX-License-Identifier: Apache-2.0
/**
 * Assembles the parts of discovery that are loaded only on a server with lookups: the looker, which
 * runs them, the keeper, which serves earlier endpoints in signed zones until the new ones have
 * signatures (signed.ts), and all status reporting.
 */

import type { Host } from "../../reconciler/service-host/service.ts";
import type { Family } from "../../runtime/telemetry/metrics.ts";
import { type Symptom, symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { lookupKey } from "../../steering/discovery/lookups.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { service as drainService } from "../drain/service.ts";
import { acceptList } from "./accept.ts";
import type { Answers } from "./answers.ts";
import type { Duty } from "./duty.ts";
import { LOOKUPS_MAX } from "./expander.ts";
import { createGoneFinder } from "./gone.ts";
import { createLooker, type Looker } from "./looker.ts";
import {
  buildDiscoveryMetrics,
  buildDiscoveryReport,
  buildLookupStatus,
  createTransitions,
  listSourceSymptoms,
  type Report,
  type View,
} from "./reports.ts";
import type { LookupStatus, SourceStatus } from "./schemas.ts";
import { createSignedKeeper, type SignedKeeper } from "./signed.ts";

export interface Running {
  readonly looker: Looker;
  readonly signed: Pick<SignedKeeper, "keep" | "isLate">;
  sources(): readonly SourceStatus[];
  lookups(): readonly LookupStatus[];
  /**
   * Accepts the shrunken list of an existing source. Resolves with the reason if its targets are
   * still held.
   */
  accept(source: string): Promise<string | null>;
  /** The warnings that concern only this server. */
  ownWarnings(): readonly string[];
  warnings(): readonly string[];
  symptoms(): readonly Symptom[];
  metrics(): readonly Family[];
  tick(): void;
}

/**
 * Intervals at which transitions are recorded, and at which forced states of vanished endpoints are
 * ended. Milliseconds.
 */
const REPORT_MS = 1000;
const GONE_CHECK_MS = 60_000;

const EXCESS = `only ${LOOKUPS_MAX} host names and sources can be looked up, so those beyond this limit have no addresses`;

export function createRunning(host: Host, answers: Answers, duty: () => Duty): Running {
  const { loop, now } = host;
  const { expander } = answers;
  // Called when this server's own results, which it may serve instead of the stored ones, have
  // changed.
  const onOwn = (keys: Iterable<string>): void => {
    answers.changed(keys);
    answers.apply();
  };
  const looker = createLooker({ host, book: answers.book, duty, onOwn });

  const signed = createSignedKeeper({
    core: loop.core,
    hasNewSteering: loop.serving.hasNewSteering,
    holdBack: (states) => loop.feed({ kind: "held-back", now: now(), states }),
    isReceived: loop.received.has,
    isBusy: (apex) =>
      (loop.core.zones.get(apex)?.owners ?? 0) >= LARGE_OWNERS_MIN && loop.serving.isRunning(apex),
    isCutOff: (apex) => loop.received.lagOf(apex, 0) !== null,
    now,
  });

  const buildView = (): View => ({
    state: loop.core.desired,
    wanted: expander.wanted(),
    cuts: expander.cuts(),
    known: answers.known,
    found: expander.found,
    /** A result that this server serves from its own lookup has no writer. */
    writer: (key) => (looker.own(key) ? null : (answers.book().lookups.get(key)?.writer ?? null)),
  });

  // The last report, and in `of` the inputs from which it was built.
  let cached: { readonly of: readonly unknown[]; readonly report: Report } | undefined;
  const getReport = (): Report => {
    const { pools, sources } = loop.core.desired;
    const inputs = [pools, sources, expander.wanted(), answers.generation()];
    if (!cached?.of.every((input, i) => input === inputs[i]))
      cached = { of: inputs, report: buildDiscoveryReport(buildView()) };
    return cached.report;
  };

  const whyOwn = () => (expander.wanted().size > 0 ? looker.whyOwn() : null);
  const ownWarnings = () => listLocalWarnings(whyOwn(), signed);
  const excess = () => (expander.excess() > 0 ? [EXCESS] : []);
  const transitions = createTransitions();
  const endGoneStates = createGoneStateEnder(host, duty);
  let reportAt = 0;

  return {
    looker,
    signed,
    sources: () => getReport().sources,
    lookups() {
      const present = buildView();
      return [...present.wanted.keys().map((key) => buildLookupStatus(present, key))];
    },
    accept(id) {
      const { lookup } = findResource(loop.core.desired.sources ?? [], id)!;
      return acceptList(host, answers, looker, lookupKey(lookup));
    },
    ownWarnings,
    warnings: () => [...ownWarnings(), ...getReport().warnings, ...excess()],
    symptoms: () => [
      ...symptomsFromWarnings("lookups", [
        ...ownWarnings(),
        ...getReport().hostWarnings,
        ...excess(),
      ]),
      ...getReport().sources.flatMap(listSourceSymptoms),
    ],
    metrics: () => buildDiscoveryMetrics(getReport(), whyOwn() !== null),
    tick() {
      looker.tick();
      // true forces a new `apply`, so that the keeper runs again although no lookup has changed.
      if (signed.tick()) answers.apply(true);
      endGoneStates();

      if (now() < reportAt) return;
      reportAt = now() + REPORT_MS;
      for (const transition of transitions(getReport(), Date.now()))
        host.transitions.record(transition);
    },
  };
}

/** A zone with fewer owner names than this is signed within a second or two. */
const LARGE_OWNERS_MIN = 5000;

function listLocalWarnings(whyOwn: string | null, signed: SignedKeeper): readonly string[] {
  const servesOwnWarning = `this server serves the results of its own lookups of sources and host names instead of the stored ones, because ${whyOwn}`;
  const describeZones = ([apex, ...more]: readonly string[]): string =>
    more.length > 0 ? `${apex} and ${more.length} more` : `${apex}`;
  // `zones` lack signatures. `sharing` are other zones that use the same pools.
  const [zones, sharing] = [signed.zones(), signed.sharing()];
  const others =
    sharing.length > 0 ? `zones that use the same pools (${describeZones(sharing)}), and to ` : "";
  const unsignedWarning =
    `newly discovered endpoints are not served in ${describeZones(zones)}: their signatures have not arrived. ` +
    `This also applies to ${others}zones with the same ALIAS records`;
  return [
    ...(whyOwn === null ? [] : [servesOwnWarning]),
    ...(zones.length === 0 ? [] : [unsignedWarning]),
  ];
}

/**
 * Returns a function that ends the forced states of endpoints that are gone. Only the leader ends
 * those that the cluster shares.
 */
function createGoneStateEnder({ loop, services, now }: Host, duty: () => Duty): () => void {
  const findGone = createGoneFinder();
  let checkAt = 0;
  return () => {
    if (now() < checkAt) return;
    checkAt = now() + GONE_CHECK_MS;

    const drains = services.get(drainService);
    for (const { id, shared } of findGone(loop.core, now())) {
      // The action "auto" ends a forced state.
      const order = { action: "auto", subject: id, forMs: null, reason: "" } as const;
      const request = { ...order, author: "discovery", force: true, dryRun: false };
      if (!shared) drains.local.order(request);
      else if (duty() === "leader") void drains.force(request);
    }
  };
}
