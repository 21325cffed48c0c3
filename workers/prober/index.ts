// SPDX-License-Identifier: Apache-2.0
/**
 * The prober: sends the probes that are due, and reports the outcomes.
 *
 * It exchanges messages over the port in `workerData` with the thread that runs health and plans (src/runtime/failover).
 * When that port closes the prober ends as well, because nobody would read the outcomes. If the prober
 * dies, endpoints become unknown, never down.
 *
 * Times are those of CLOCK_MONOTONIC, which all threads of the process share. `performance.now()`
 * would count from the start of each thread.
 */

import { fileURLToPath } from "node:url";
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { hasTls, isOutside } from "../../src/base/common/probe.ts";
import { nowMs } from "../../src/base/system/clock.ts";
import { collectAfterStart } from "../../src/base/system/garbage.ts";
import { listInterfaceAddresses } from "../../src/base/system/interfaces.ts";
import { createProber, type ProberCommand } from "../../src/features/probes/rounds.ts";
import { startOutsideProbes } from "../../src/features/verdicts/runner.ts";
import { createTlsContextCache } from "../../src/runtime/net/authorities.ts";
import { createSecretHeaderCache, createTokenCache } from "../../src/runtime/net/token-file.ts";
import { guardThread } from "../../src/runtime/telemetry/guard.ts";
import { locateEntry } from "../../src/runtime/threads/entries.ts";
import { findOwnKind } from "../../src/steering/discovery/addresses.ts";
import type { ControlTarget, ProbeTarget } from "../../src/steering/health/types.ts";
import type { ProbeResult } from "../../src/steering/plugins/probe.ts";
import { startProbes } from "../../src/steering/plugins/registry.ts";

/** The thread's `workerData`. `port` must also be in the transfer list. */
export interface ProberData {
  readonly port: MessagePort;
  readonly inFlightMax?: number;
  readonly roundsPerSecMax?: number;
  /** A hash of the node's id, so that it differs between the servers that probe. */
  readonly seed?: number;
  readonly controls?: readonly ControlTarget[];
  readonly commandsFolder?: string;
}

guardThread("prober");
const { port, commandsFolder = null, ...bounds } = workerData as ProberData;
const secureContext = createTlsContextCache();
const probes = startProbes({
  secureContext,
  tokenOf: createTokenCache(),
  secretOf: createSecretHeaderCache(),
  loadIcmp: async () => (await import("../../src/runtime/dataplane/icmp.ts")).createIcmpOpener(),
});

const outsideProbes = startOutsideProbes({
  folder: commandsFolder,
  launcher: fileURLToPath(locateEntry("launcher")),
});

/** Addresses of this machine, and when they were read. */
let ownAddresses: ReadonlySet<string> = new Set();
let ownAddressesAtMs = 0;
/** An address may be added at any time, but reading them for each probe would be too slow. */
const OWN_ADDRESSES_AGE_MS_MAX = 1000;

const prober = createProber({
  ...bounds,
  post: (report) => port.postMessage(report),
  now: nowMs,
  after: (delayMs, fn) => {
    const timer = setTimeout(fn, delayMs);
    return () => clearTimeout(timer);
  },
  run: runProbe,
  isOwn: (address) => ownAddresses.has(address) || address.startsWith("127."),
});

port.on("message", (command: ProberCommand) => {
  if (command.kind === "stop") port.close();
  else setTargets(command.targets);
});
port.on("close", () => {
  prober.stop();
  outsideProbes.setTargets([]);
  probes.retain(new Set());
});
parentPort?.postMessage({ kind: "ready" });
collectAfterStart();

/**
 * Runs one probe. A limited target must not reach this machine's own addresses: then nothing is
 * sent, and the probe abstains.
 */
function runProbe(target: ProbeTarget): Promise<ProbeResult> {
  const { probe, address, isLimited } = target;
  if (isLimited && nowMs() > ownAddressesAtMs + OWN_ADDRESSES_AGE_MS_MAX) readOwnAddresses();

  const kind = isLimited && probe.kind !== "file" ? findOwnKind(address, ownAddresses) : null;
  if (kind === null) return (isOutside(probe.kind) ? outsideProbes : probes).run(target);

  const reason = `not probed: ${address} is ${kind}, and a caller with rights has chosen it`;
  const unsent = { rttMs: 0, noWayOut: false, reused: false, certificate: null };
  return Promise.resolve({ ...unsent, passed: false, abstained: true, reason });
}

function readOwnAddresses(): void {
  ownAddresses = listInterfaceAddresses();
  ownAddressesAtMs = nowMs();
}

function setTargets(targets: readonly ProbeTarget[]): void {
  readOwnAddresses();
  readTlsFiles(targets);
  outsideProbes.setTargets(targets);
  prober.setTargets(targets.filter(({ probe }) => probe.kind !== "push"));
  probes.retain(new Set(targets.map(({ key }) => key)));
}

/**
 * Loads the CA and client certificates ahead of the first probe, because that can take longer than
 * an attempt may.
 */
function readTlsFiles(targets: readonly ProbeTarget[]): void {
  const tlsTargets = targets.filter(({ probe }) => hasTls(probe.kind));
  const contexts = new Map(
    tlsTargets.map(({ probe: { ca }, load: { certificate = "", key = "" } = {} }) => {
      return [[ca, certificate, key].join("\n"), [ca, certificate, key] as const];
    }),
  );
  for (const files of contexts.values()) secureContext(...files);
}
