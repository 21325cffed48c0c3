// SPDX-License-Identifier: Apache-2.0
/** For tests of sources: a sink that records, a server on loopback, and lookups with short times. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import type { Lookup, Source, Target } from "../../../src/steering/discovery/types.ts";
import type {
  ConsulLookup,
  KubernetesLookup,
  UrlLookup,
} from "../../../src/steering/resource/listings.ts";

export interface Recorded {
  readonly targets: Map<string, Target>;
  /** The ids after each report, and each failure as `!`. */
  readonly history: string[];
  failure: string | null;
  warning: string | undefined;
  /** Waits until these are the ids, in order, and the source works. */
  has(...ids: readonly string[]): Promise<void>;
  fails(reason: RegExp): Promise<void>;
  until(isSo: () => unknown): Promise<void>;
}

const PATIENCE_MS = 60_000;

/** Runs a source until the test ends. */
export function record<L extends Lookup>(t: TestContext, source: Source<L>, lookup: L): Recorded {
  const ending = new AbortController();
  t.after(() => ending.abort());
  const targets = new Map<string, Target>();
  const ids = (): string => [...targets.keys()].sort().join(" ");
  const seen: Recorded = {
    targets,
    history: [],
    failure: null,
    warning: undefined,
    has: (...wanted) =>
      seen.until(() => seen.failure === null && seen.history.at(-1) === wanted.join(" ")),
    fails: (reason) => seen.until(() => reason.test(seen.failure ?? "")),
    async until(isSo) {
      const endMs = Date.now() + PATIENCE_MS;
      while (!isSo()) {
        if (Date.now() > endMs) throw new Error(`waited in vain with [${ids()}], ${seen.failure}`);
        await pause(20);
      }
    },
  };
  const change = (put: readonly Target[], removed: readonly string[], facts = {}): void => {
    for (const id of removed) targets.delete(id);
    for (const target of put) targets.set(target.id, target);
    seen.warning = (facts as { warning?: string }).warning;
    seen.history.push(ids());
  };
  const replace = (all: readonly Target[], facts = {}): void => {
    seen.failure = null;
    change(all, [...targets.keys()], facts);
  };
  const fail = (reason: string): void => {
    seen.failure = reason;
    seen.history.push("!");
  };
  source(lookup, { replace, change, fail }, ending.signal, { resolvers: [] });
  return seen;
}

export function newFolder(t: TestContext): (name: string, content?: string | Uint8Array) => string {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-source-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  return (name, content) => {
    if (content !== undefined) writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
}

export type Handler = (url: URL, response: ServerResponse, request: IncomingMessage) => unknown;

/** Gives the URL of a server, which ends with the test. */
export async function serve(t: TestContext, handle: Handler, server: Server = createServer()) {
  server.on("request", (request, response) =>
    handle(new URL(request.url!, "http://mock"), response, request),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const HTTP = { tokenFile: "", ca: "", certificate: "", keyFile: "" };
const COMMON = { key: "test", labels: ["pop", "weight"], timeoutMs: PATIENCE_MS };

export function urlLookup(url: string, more: Partial<UrlLookup> = {}) {
  return {
    kind: "url" as const,
    ...COMMON,
    ...HTTP,
    url,
    tokenScheme: "Bearer",
    intervalMs: 50,
    ...more,
  };
}

export function consulLookup(url: string, more: Partial<ConsulLookup> = {}) {
  return {
    ...{ kind: "consul" as const, ...COMMON, ...HTTP, url, service: "web", tags: [], filter: "" },
    ...{ datacenter: "", namespace: "", partition: "", taggedAddress: "", onlyPassing: false },
    ...{ staleMaxMs: 5000, intervalMs: 30_000, ...more },
  };
}

export function kubernetesLookup(more: Partial<KubernetesLookup>) {
  return {
    ...{ kind: "kubernetes" as const, ...COMMON, kubeconfig: "/nonexistent", context: "" },
    ...{ role: "endpoints" as const, namespace: "edge", service: "cache", selector: "", port: "" },
    ...{ stateFolder: "/nonexistent", intervalMs: 30_000, ...more },
  };
}

export function kubeconfigText(cluster: object, user: object = {}): string {
  return JSON.stringify({
    "current-context": "test",
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    clusters: [{ name: "test", cluster }],
    users: [{ name: "test", user }],
  });
}

/** An EndpointSlice of the Service edge/cache. `pods` has addresses, or whole endpoints, by name. */
export function slice(name: string, pods: Readonly<Record<string, string | object>>, more = {}) {
  const endpoints = Object.entries(pods).map(([pod, value]) => ({
    targetRef: { kind: "Pod", name: pod, namespace: "edge" },
    ...(typeof value === "string" ? { addresses: [value] } : value),
  }));
  return {
    ...{ apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", addressType: "IPv4" },
    metadata: { name, namespace: "edge", labels: { "kubernetes.io/service-name": "cache" } },
    ...{ endpoints, ports: [{ name: "http", port: 8080 }], ...more },
  };
}
