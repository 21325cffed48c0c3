// SPDX-License-Identifier: Apache-2.0
/**
 * Loads revisions of the shared configuration, and reports to the cluster what this server serves.
 *
 * The reports follow the state, not the command. So they stay true when a compilation takes long, when
 * a missing database or secret arrives, and when a zone breaks later.
 *
 * Invariants
 *   E1  A revision is reported only when its text was read, and nothing of it waits for a compiler, for keys
 *       or for publication.
 *   E2  Faults of secondary zones and of the machine's own files are not faults of a revision.
 */

import { errorsOf, type Fault } from "../../../base/faults.ts";
import { sameValue } from "../../../base/same-value.ts";
import { isStagedId } from "../../../base/staged-id.ts";
import { ITS_CLOCK } from "../../../cluster/fixed-texts.ts";
import type { SignedZones } from "../../../cluster/signed/control.ts";
import { sharedCredentialFiles } from "../../../config/load.ts";
import { healthRole } from "../../../failover/cluster-health.ts";
import type { Loop } from "../../../job-loop/loop.ts";
import { localForcedOf } from "../../../planning/forced.ts";
import { lackOf } from "../../../reconcile/serving.ts";
import type { CoreView, ZoneRecord } from "../../../reconcile/state.ts";
import type { ConfigurationState } from "../../../reload/configuration.ts";
import type { CertificateWatch } from "../../../reload/expiries.ts";
import { isSecondary } from "../../../resource/roles.ts";
import type { ServerReport } from "../../../revision/served.ts";
import { faultLine, keylessLines } from "../../../runtime-config/unserved-text.ts";
import { version } from "../../../system/version.ts";
import type { ClusterReport, RevisionLoaded } from "../../../threads/messages.ts";
import type { Strategies } from "../../strategies/service.ts";
import type { ClusterService } from "./cluster.ts";
import { createServedDigester } from "./served-digest.ts";
import { watchSignals } from "./signals.ts";

/** Servers send each other their reports every second, so these must be short. */
const REASONS_MAX = 10;
/** A check visits all zones, and may take this part of the time at most. */
const POLL_SHARE_MAX = 1 / 20;

/** A revision may be on its way for so long. Milliseconds. */
const ARRIVAL_MS = 3000;

export interface Revisions {
  load(revision: number): Promise<void>;
  /** The last revision that this server has finished, with errors or without. */
  settled(): number;
  /** It knows of a revision that it has not taken. */
  warnings(): readonly string[];
  /** Reports what has changed. */
  tick(): void;
}

export interface RevisionsParts {
  readonly configuration: { readonly state: ConfigurationState };
  readonly loop: Pick<Loop, "core" | "publisher" | "last" | "serving" | "signing" | "received">;
  readonly cluster: Pick<ClusterService, "clockOffsetMs" | "latestRevision">;
  readonly certificates: Pick<CertificateWatch, "warnings">;
  readonly strategies: Pick<Strategies, "versions">;
  readonly signedZones?: Pick<SignedZones, "isCurrent" | "warnings"> | undefined;
  /** What other services add. */
  readonly reportPart?: () => Partial<ServerReport>;
  /** The version of the store that the table has; null while changes are on their way into it. */
  readonly storeVersion: () => number | null;
  readonly post: (message: ClusterReport) => void;
}

export function createRevisions(parts: RevisionsParts, reload: () => Promise<unknown>): Revisions {
  const { configuration, loop } = parts;
  const { state } = configuration;
  const { core, publisher } = loop;
  const digester = createServedDigester(core, () => publisher.image);
  const post = onChange(parts.post);
  /** The revision that the cluster has sent last. */
  let wanted = 0;
  let settled = 0;
  let loading = 0;
  /** The inputs of the last complete check. */
  let seen: readonly unknown[] = [];
  let nextCheckAt = 0;
  const lag = watchLag(parts);
  const signals = signalsPart(parts);

  const check = (): void => {
    const { loaded } = state;
    if (!loaded.node.cluster) return;
    const expiring = parts.certificates.warnings();
    const offsetMs = parts.cluster.clockOffsetMs();
    const strategies = parts.strategies.versions();
    const storeVersion = parts.storeVersion();
    const added = parts.reportPart?.();
    const isReceived = parts.signedZones?.isCurrent() ?? true;
    const unreceived = parts.signedZones?.warnings() ?? [];
    const awaitsKeys = loop.serving.awaitsKeys();
    const keyless = keylessLines(loop.signing.keys);
    const texts = JSON.stringify([added, unreceived, awaitsKeys, keyless, signals()]);
    const ofServices = [storeVersion, offsetMs, expiring, strategies, texts, isReceived];
    const present = [wanted, ...ofServices, ...inputsOf(state, loop)];
    if (present.every((one, i) => one === seen[i])) return;
    const { revision = 0 } = loaded;
    // E1. A later revision was read by chance, and its own command follows.
    const isAhead = wanted > 0 && revision > wanted && !state.isRefused;
    if (loading > 0 || loop.serving.awaited() === "job" || isAhead) return;
    const startedAt = performance.now();
    // The other report goes out meanwhile: by it the signer is chosen that makes the keys.
    const isOnItsWay = awaitsKeys || (!isReceived && unreceived.length === 0);
    const isOpen = state.isHeld || isOnItsWay || (revision === wanted && awaitsRevision(core));
    const late = [
      ...(isReceived || !loop.received.concernsRevision() ? [] : unreceived),
      ...keyless,
    ];
    if (wanted > 0 && !isOpen) post({ kind: "loaded", ...loadedOf(wanted, state, core, late) });
    if (!isOpen && isReceived && state.isConfigured) settled = revision;
    const isCompared = revision > 0 && state.isConfigured;
    const isStill = storeVersion !== null && isReceived;
    const digests = isCompared && isStill ? digester(loaded.state, strategies) : null;
    const ofMachine = [...linesOf(machineFaults(state, wanted)), ...clockLines(offsetMs)];
    const warnings = [...expiring, ...unreceived, ...(added?.warnings ?? []), ...ofMachine];
    const all = digests && { ...digests, ...signals(), ...storePart(storeVersion) };
    const digest = all && { revision, version, ...all };
    post({ kind: "serving", report: { ...added, digest, warnings, ...forcedPart(core) } });
    if (!isCompared || digests !== null) seen = present;
    nextCheckAt = startedAt + (performance.now() - startedAt) / POLL_SHARE_MAX;
  };
  return {
    async load(revision) {
      // A zone that got no keys with an earlier revision is no fault of this one.
      if (revision !== wanted) loop.signing.keys.forgetMissed();
      wanted = revision;
      loading += 1;
      await reload().finally(() => {
        loading -= 1;
      });
      // Also if nothing has changed: the thread of the cluster may be a new one.
      post.forget();
      seen = [];
      check();
    },
    settled: () => settled,
    warnings: lag.warnings,
    tick(): void {
      lag.tick();
      if (performance.now() >= nextCheckAt) check();
    },
  };
}

/** The configuration warns by itself of a revision that it refuses. One that the disk refuses never reaches it. */
function watchLag({ configuration: { state }, cluster }: RevisionsParts) {
  const own = (): number => state.loaded.revision ?? 0;
  const isBehind = () => state.isConfigured && !state.isRefused && cluster.latestRevision() > own();
  let currentAt = performance.now();
  return {
    tick(): void {
      if (!isBehind()) currentAt = performance.now();
    },
    warnings: (): string[] =>
      isBehind() && performance.now() > currentAt + ARRIVAL_MS
        ? [`revision ${own()} is served, not ${cluster.latestRevision()}: see azimuth fleet`]
        : [],
  };
}

/** A server with `verdicts: own` is meant to decide by itself. */
function signalsPart({ configuration: { state }, loop }: RevisionsParts) {
  const watch = watchSignals(loop.core);
  return (): { readonly signals?: string } => {
    const isCompared = state.isConfigured && healthRole(state.loaded.node) !== "alone";
    const signals = isCompared ? watch(performance.now()) : undefined;
    return signals === undefined ? {} : { signals };
  };
}

const storePart = (storeVersion: number | null) => (storeVersion ? { storeVersion } : {});

function forcedPart({ forced }: CoreView): Pick<ServerReport, "localForced"> {
  const localForced = localForcedOf(forced);
  return localForced.length === 0 ? {} : { localForced };
}

/** One of them is another value after each change of what is served. */
function inputsOf(
  { loaded, faults, credentialFaults }: ConfigurationState,
  { core, last }: RevisionsParts["loop"],
): readonly unknown[] {
  const counts = [last.publications, last.compilations];
  return [...counts, loaded, faults, credentialFaults, core.desired, core.refusal, core.forced];
}

/** That is no fault of the revision: the next one comes, or the zone is compiled again. */
function awaitsRevision({ zones }: CoreView): boolean {
  return zones.unsettled.values().some((record) => lackOf(record) === "revision");
}

/** E2 */
const isOfZoneFiles = ({ zone }: ZoneRecord): boolean => !isSecondary(zone) && !zone.isFromApi;

function clockLines(offsetMs: number): readonly string[] {
  if (offsetMs === 0) return [];
  const secs = Math.round(Math.abs(offsetMs) / 1000);
  return [`${ITS_CLOCK} is ${secs} s ${offsetMs > 0 ? "behind" : "ahead of"} that of the cluster`];
}

/** `late`: why its zones are not signed. */
function loadedOf(
  revision: number,
  state: ConfigurationState,
  core: CoreView,
  late: readonly string[],
): RevisionLoaded {
  if (state.loaded.revision !== revision || !state.isConfigured) {
    const reasons = linesOf(state.faults);
    const unread = [`the files of revision ${revision} are not in the state folder`];
    return { revision, inForce: false, reasons: reasons.length > 0 ? reasons : unread };
  }
  const faults = [...core.refusal, ...state.credentialFaults.filter(isOfRevision(state))];
  for (const [id, map] of core.maps) if (!isStagedId(id)) faults.push(...map.faults);
  for (const record of core.zones.unsettled.values()) {
    if (record.phase !== "loaded" && isOfZoneFiles(record))
      faults.push(...errorsOf(record.faults).slice(0, 1));
  }
  return { revision, inForce: core.refusal.length === 0, reasons: [...late, ...linesOf(faults)] };
}

/** E2. With the wanted revision in force, an error of the configuration is one of section `node`. */
function machineFaults(state: ConfigurationState, wanted: number): readonly Fault[] {
  const isShared = isOfRevision(state);
  const ofFiles = state.credentialFaults.filter((one) => !isShared(one));
  return (state.loaded.revision ?? 0) === wanted ? [...state.faults, ...ofFiles] : ofFiles;
}

function isOfRevision({ loaded }: ConfigurationState): (fault: Fault) => boolean {
  const files = new Set(sharedCredentialFiles(loaded.state));
  return ({ place }) => files.has(place.file);
}

function linesOf(faults: readonly Fault[]): readonly string[] {
  const errors = errorsOf(faults);
  if (errors.length <= REASONS_MAX) return errors.map(faultLine);
  const first = errors.slice(0, REASONS_MAX - 1).map(faultLine);
  return [...first, `and ${errors.length - first.length} more errors`];
}

/** Posts a report only if it differs from the last of its kind. */
function onChange(post: (message: ClusterReport) => void) {
  const posted = new Map<ClusterReport["kind"], ClusterReport>();
  const postNew = (message: ClusterReport): void => {
    if (sameValue(posted.get(message.kind), message)) return;
    posted.set(message.kind, message);
    post(message);
  };
  return Object.assign(postNew, { forget: () => posted.clear() });
}
