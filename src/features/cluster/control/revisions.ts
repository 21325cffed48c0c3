// SPDX-License-Identifier: Apache-2.0
/**
 * Loads revisions of the shared configuration, and reports to the cluster what this server serves.
 *
 * There are two reports. "loaded" is the outcome of the revision that the cluster has sent, and `azimuth apply`
 * waits for it. "serving" has the digests by which servers are compared, and the warnings of this machine.
 *
 * Both are computed from the present state, and not once after a load. So they stay true when a compilation
 * takes long, when a missing database or secret arrives, and when a zone breaks later.
 *
 * Invariants
 *   E1  A revision is reported only when its text was read, and nothing of it waits for a compiler, for keys
 *       or for publication.
 *   E2  Faults of secondary zones and of the machine's own files are not faults of a revision.
 */

import { errorsOf, type Fault } from "../../../base/common/faults.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import { isStagedId } from "../../../base/common/staged-id.ts";
import { version } from "../../../base/system/version.ts";
import type { SignedZones } from "../../../cluster/signed/control.ts";
import type { CoreView, ZoneRecord } from "../../../reconciler/core/state.ts";
import { findZoneLack } from "../../../reconciler/core/zone-lack.ts";
import { explainMissingKeys, faultLine } from "../../../reconciler/desired/unserved-text.ts";
import type { Loop } from "../../../reconciler/jobs/loop.ts";
import type { ConfigurationState } from "../../../reconciler/reload/config-state.ts";
import type { CertificateWatch } from "../../../reconciler/reload/expiries.ts";
import { healthRole } from "../../../runtime/failover/cluster-health.ts";
import type { ClusterReport, RevisionLoaded } from "../../../runtime/threads/cluster-messages.ts";
import { listSharedCredentialFiles } from "../../../state/config/credential-files.ts";
import type { ServerReport } from "../../../state/revision/served.ts";
import { listLocalForced } from "../../../steering/planning/forced.ts";
import { isSecondary } from "../../../steering/resource/roles.ts";
import type { Strategies } from "../../strategies/service.ts";
import type { ClusterService } from "./cluster.ts";
import { createServedDigester } from "./served-digest.ts";
import { watchSignals } from "./signals.ts";

/** Servers send each other their reports every second, so the list of errors must be short. */
const REASONS_MAX = 10;
/** A check visits all zones. Checks take this fraction of the thread's time at most. */
const POLL_SHARE_MAX = 1 / 20;

/** A revision that is not loaded within this time causes a warning. Milliseconds. */
const ARRIVAL_MS = 3000;

export interface Revisions {
  /** Reloads the files, after the cluster thread has saved this revision. */
  load(revision: number): Promise<void>;
  /** The last revision that this server has finished, with errors or without. */
  settled(): number;
  /** Warns if the cluster has a later revision, which this server has not loaded in time. */
  warnings(): readonly string[];
  tick(): void;
}

export interface RevisionsParts {
  readonly configuration: { readonly state: ConfigurationState };
  readonly loop: Pick<Loop, "core" | "publisher" | "last" | "serving" | "signing" | "received">;
  readonly cluster: Pick<ClusterService, "clockOffsetMs" | "latestRevision">;
  readonly certificates: Pick<CertificateWatch, "warnings">;
  readonly strategies: Pick<Strategies, "versions">;
  /**
   * Receives signed zones from a signer, for a server without keys. Undefined without a cluster.
   */
  readonly signedZones?: Pick<SignedZones, "isCurrent" | "warnings"> | undefined;
  /** The fields that other services add to the report. */
  readonly reportPart?: () => Partial<ServerReport>;
  /** The version of the store that the table has; null while changes are on their way into it. */
  readonly storeVersion: () => number | null;
  readonly post: (message: ClusterReport) => void;
}

export function createRevisions(parts: RevisionsParts, reload: () => Promise<unknown>): Revisions {
  const { configuration, loop } = parts;
  const { state } = configuration;
  const { core, publisher } = loop;
  const computeDigests = createServedDigester(core, () => publisher.image);
  const post = skipRepeatedReports(parts.post);
  const lag = watchLag(parts);
  const digestSignals = createSignalsDigester(parts);

  /** The revision that the cluster has sent last; 0 before the first. */
  let wantedRevision = 0;
  let settledRevision = 0;
  let runningLoads = 0;
  /** The inputs of the last complete check. While they stay the same, the reports do too. */
  let checkedInputs: readonly unknown[] = [];
  // A slow check delays the next one: after a check of 10 ms, the next begins 200 ms after its
  // start (`POLL_SHARE_MAX`).
  let nextCheckAt = 0;

  /**
   * Posts "loaded" as soon as the outcome of the wanted revision is known (E1). `revision` is the
   * one that the configuration has now, which differs from the wanted one if that was refused.
   */
  const reportLoaded = (revision: number, facts: ServiceFacts): void => {
    const { awaitsKeys, hasSignedZones, signedZoneWarnings, keyless } = facts;
    // A server without private keys gets its signed zones from another server. That wait ends when
    // they arrive, or with a warning that they did not.
    const awaitsSignedZones = !hasSignedZones && signedZoneWarnings.length === 0;
    // The outcome is not known yet while the server waits: to join its cluster (`isHeld`), for
    // DNSSEC keys, for signed zones, or for a later revision that a zone needs.
    const isPending =
      state.isHeld ||
      awaitsKeys ||
      awaitsSignedZones ||
      (revision === wantedRevision && hasZoneAwaitingRevision(core));

    // Missing signed zones count against the revision only if they are served, or are zones of its
    // files.
    const lacksSignedZones = !hasSignedZones && loop.received.concernsRevision();
    const signingReasons = [...(lacksSignedZones ? signedZoneWarnings : []), ...keyless];
    if (isPending) return;

    if (wantedRevision > 0)
      post({ kind: "loaded", ...describeOutcome(wantedRevision, state, core, signingReasons) });
    if (hasSignedZones && state.isConfigured) settledRevision = revision;
  };

  /**
   * Posts "serving". That must not wait for "loaded": the cluster uses it to choose the signer that makes the
   * keys, for which "loaded" may be waiting. Returns false if the digests are still missing.
   */
  const reportServing = (revision: number, facts: ServiceFacts): boolean => {
    const { storeVersion, otherParts } = facts;
    const needsDigests = revision > 0 && state.isConfigured;
    // Digests are comparable only while no change of the store and no signed zone is on its way.
    const isStable = storeVersion !== null && facts.hasSignedZones;
    const digests =
      needsDigests && isStable ? computeDigests(state.loaded.state, facts.strategies) : null;

    const warnings = [
      ...facts.expiring,
      ...facts.signedZoneWarnings,
      ...(otherParts?.warnings ?? []),
      ...listErrors(findMachineFaults(state, wantedRevision)),
      ...warnOfClock(facts.offsetMs),
    ];
    // The digests by which `azimuth fleet` compares the servers; null while they are missing.
    const digest = digests && {
      revision,
      version,
      ...digests,
      ...digestSignals(),
      ...(storeVersion ? { storeVersion } : {}),
    };
    const report = { ...otherParts, digest, warnings, ...reportLocalForced(core) };
    post({ kind: "serving", report });

    return !needsDigests || digests !== null;
  };

  // Posts both reports, unless nothing has changed, or a load or a compiler is still at work.
  const check = (): void => {
    if (!state.loaded.node.cluster) return;

    const facts = collectServiceFacts(parts);
    const inputs = [wantedRevision, ...listInputs(facts, digestSignals(), state, loop)];
    if (inputs.every((input, i) => input === checkedInputs[i])) return;

    // Report only a finished load (E1): not while a reload runs, or a compiler job is awaited. A
    // reload may also have read a later revision than the wanted one (`isAhead`), before the
    // command for it has arrived. That command follows, and causes a check.
    const { revision = 0 } = state.loaded;
    const isAhead = wantedRevision > 0 && revision > wantedRevision && !state.isRefused;
    if (runningLoads > 0 || loop.serving.awaited() === "job" || isAhead) return;

    const startedAt = performance.now();
    reportLoaded(revision, facts);
    const isComplete = reportServing(revision, facts);

    if (isComplete) checkedInputs = inputs;
    nextCheckAt = startedAt + (performance.now() - startedAt) / POLL_SHARE_MAX;
  };

  return {
    async load(revision) {
      // A zone that got no keys with an earlier revision is no fault of this one.
      if (revision !== wantedRevision) loop.signing.keys.forgetMissed();
      wantedRevision = revision;

      runningLoads += 1;
      await reload().finally(() => {
        runningLoads -= 1;
      });

      // Report even if nothing has changed: the cluster thread may have been restarted, and know nothing.
      post.forget();
      checkedInputs = [];
      check();
    },
    settled: () => settledRevision,
    warnings: lag.warnings,
    tick(): void {
      lag.tick();
      if (performance.now() >= nextCheckAt) check();
    },
  };
}

type ServiceFacts = ReturnType<typeof collectServiceFacts>;

function collectServiceFacts(parts: RevisionsParts) {
  const { loop, signedZones } = parts;
  return {
    expiring: parts.certificates.warnings(),
    /** How far the clock of the cluster is ahead of this server's. */
    offsetMs: parts.cluster.clockOffsetMs(),
    /** The versions of the operator's strategies in use. */
    strategies: parts.strategies.versions(),
    storeVersion: parts.storeVersion(),
    otherParts: parts.reportPart?.(),
    /** False only while a server without keys lacks the signed zones of its revision. */
    hasSignedZones: signedZones?.isCurrent() ?? true,
    signedZoneWarnings: signedZones?.warnings() ?? [],
    awaitsKeys: loop.serving.awaitsKeys(),
    /** One line of explanation for zones that got no keys in time. */
    keyless: explainMissingKeys(loop.signing.keys),
  };
}

/**
 * Lists all that the reports depend on, for a comparison by identity with the last check. After any
 * change of what is served, at least one value differs.
 */
function listInputs(
  facts: ServiceFacts,
  signals: object,
  { loaded, faults, credentialFaults }: ConfigurationState,
  { core, last }: RevisionsParts["loop"],
): readonly unknown[] {
  const { otherParts, signedZoneWarnings, awaitsKeys, keyless } = facts;
  // These are new objects in each check, so their text is compared.
  const text = JSON.stringify([otherParts, signedZoneWarnings, awaitsKeys, keyless, signals]);

  return [
    facts.storeVersion,
    facts.offsetMs,
    facts.expiring,
    facts.strategies,
    facts.hasSignedZones,
    text,
    last.publications,
    last.compilations,
    loaded,
    faults,
    credentialFaults,
    core.desired,
    core.refusal,
    core.forced,
  ];
}

/**
 * Warns of a revision that never reaches the configuration, for example because the disk is full.
 * A revision that the configuration refuses has a warning of its own.
 */
function watchLag({ configuration: { state }, cluster }: RevisionsParts) {
  const loadedRevision = (): number => state.loaded.revision ?? 0;
  const isBehind = () =>
    state.isConfigured && !state.isRefused && cluster.latestRevision() > loadedRevision();
  let upToDateAt = performance.now();

  return {
    tick(): void {
      if (!isBehind()) upToDateAt = performance.now();
    },
    warnings(): string[] {
      const isLate = isBehind() && performance.now() > upToDateAt + ARRIVAL_MS;
      if (!isLate) return [];

      const latest = cluster.latestRevision();
      return [`revision ${loadedRevision()} is served, not ${latest}: see azimuth fleet`];
    },
  };
}

/**
 * Returns a getter for the digest of the signals, which are health and latencies. A server that
 * uses only its own probes (health role "alone") sends none, since its signals may differ by
 * design.
 */
function createSignalsDigester({ configuration: { state }, loop }: RevisionsParts) {
  const watch = watchSignals(loop.core);
  return (): { readonly signals?: string } => {
    const isCompared = state.isConfigured && healthRole(state.loaded.node) !== "alone";
    const signals = isCompared ? watch(performance.now()) : undefined;
    return signals === undefined ? {} : { signals };
  };
}

function reportLocalForced({ forced }: CoreView): Pick<ServerReport, "localForced"> {
  const localForced = listLocalForced(forced);
  return localForced.length === 0 ? {} : { localForced };
}

/**
 * Whether a zone waits for a later revision. That is no fault of this one: either the next revision
 * comes, or the zone is compiled again.
 */
function hasZoneAwaitingRevision({ zones }: CoreView): boolean {
  return zones.unsettled.values().some((record) => findZoneLack(record) === "revision");
}

/** E2: only the zones that come from the files of a revision count against it. */
const isFromRevision = ({ zone }: ZoneRecord): boolean => !isSecondary(zone) && !zone.isFromApi;

export function warnOfClock(offsetMs: number): readonly string[] {
  if (offsetMs === 0) return [];

  const secs = Math.round(Math.abs(offsetMs) / 1000);
  return [`its clock is ${secs} s ${offsetMs > 0 ? "behind" : "ahead of"} that of the cluster`];
}

/** Whether the revision is in force, and what is wrong with it. `signingReasons`: why zones are not signed. */
function describeOutcome(
  revision: number,
  state: ConfigurationState,
  core: CoreView,
  signingReasons: readonly string[],
): RevisionLoaded {
  const isLoaded = state.loaded.revision === revision && state.isConfigured;
  if (!isLoaded) {
    const errors = listErrors(state.faults);
    const absent = [`the files of revision ${revision} are not in the state folder`];
    return { revision, inForce: false, reasons: errors.length > 0 ? errors : absent };
  }

  // `core.refusal` is why the last table was not published. The maps of a staged revision do not
  // count.
  const faults = [...core.refusal, ...state.credentialFaults.filter(matchSharedCredentials(state))];
  for (const [id, map] of core.maps) if (!isStagedId(id)) faults.push(...map.faults);
  // `unsettled` has the zones that are not served in their latest version. Each adds its first
  // error.
  for (const record of core.zones.unsettled.values()) {
    if (record.phase !== "loaded" && isFromRevision(record))
      faults.push(...errorsOf(record.faults).slice(0, 1));
  }

  const reasons = [...signingReasons, ...listErrors(faults)];
  return { revision, inForce: core.refusal.length === 0, reasons };
}

/**
 * Returns the faults of this machine, which do not count against a revision (E2): those of its own
 * secret files, and, while the wanted revision is loaded, those of the configuration. The shared
 * part was accepted then, so they must be in the section `node`.
 */
function findMachineFaults(state: ConfigurationState, wanted: number): readonly Fault[] {
  const isShared = matchSharedCredentials(state);
  const ownFaults = state.credentialFaults.filter((fault) => !isShared(fault));

  const isWantedLoaded = (state.loaded.revision ?? 0) === wanted;
  return isWantedLoaded ? [...state.faults, ...ownFaults] : ownFaults;
}

function matchSharedCredentials({ loaded }: ConfigurationState): (fault: Fault) => boolean {
  const files = new Set(listSharedCredentialFiles(loaded.state));
  return ({ place }) => files.has(place.file);
}

function listErrors(faults: readonly Fault[]): readonly string[] {
  const errors = errorsOf(faults);
  if (errors.length <= REASONS_MAX) return errors.map(faultLine);

  const first = errors.slice(0, REASONS_MAX - 1).map(faultLine);
  return [...first, `and ${errors.length - first.length} more errors`];
}

function skipRepeatedReports(post: (message: ClusterReport) => void) {
  const lastByKind = new Map<ClusterReport["kind"], ClusterReport>();
  const postIfNew = (message: ClusterReport): void => {
    if (sameValue(lastByKind.get(message.kind), message)) return;

    lastByKind.set(message.kind, message);
    post(message);
  };
  return Object.assign(postIfNew, { forget: () => lastByKind.clear() });
}
