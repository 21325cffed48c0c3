// SPDX-License-Identifier: Apache-2.0
/** Deployments in a real Kubernetes and a real Consul: where the clients are meanwhile, and how many move. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import {
  createSite,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { frame, openStream, rdataOf } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { skipWithout, startConsul, startKubernetes } from "../../support/peers/orchestrators.ts";
import { freePort } from "../../support/ports.ts";
import { kubeconfigText, slice } from "../../support/steering/sources.ts";

const CLIENTS = Array.from({ length: 200 }, (_, i) => `32.0.${i}.0/24`);
const FAR = "127.9.0.1";
/** Long enough for the probes of a machine that does not listen yet to fail. */
const BOOT_MS = 1500;

interface Machine {
  readonly name: string;
  readonly address: string;
  readonly phase: "starting" | "ready" | "leaving";
}

/** Tells the orchestrator all machines of a service. */
type Publish = (service: string, machines: readonly Machine[]) => Promise<unknown>;

/** Machines are numbers. Each step ends when the answers have followed it. */
interface Deployment {
  add(...numbers: number[]): Promise<void>;
  remove(...numbers: number[]): Promise<void>;
  /** These are all from now on, under new names. The others go on running. */
  replace(...numbers: number[]): Promise<void>;
}

const range = (from: number, to: number) =>
  Array.from({ length: to - from + 1 }, (_, i) => from + i);

/** By name: the machines at the start, and the steps. */
const KINDS: Record<string, [number, (deployment: Deployment) => Promise<void>]> = {
  rolling: [
    3,
    async ({ add, remove }) => {
      for (const old of [1, 2, 3]) {
        await add(old + 3);
        await remove(old);
      }
    },
  ],
  up: [3, ({ add }) => add(...range(4, 8))],
  down: [8, ({ remove }) => remove(...range(4, 8))],
  green: [8, ({ replace }) => replace(9, 10)],
  renamed: [12, ({ replace }) => replace(...range(1, 12))],
};

/** Starts a server with a source, a pool and a policy for each kind of deployment. */
async function startServer(
  t: TestContext,
  sourceOf: (service: string) => object,
  files: object,
  port: number,
) {
  const each = (value: (kind: string) => unknown) =>
    Object.fromEntries(Object.keys(KINDS).map((kind) => [kind, value(kind)]));
  const far = { endpoints: { far: { pop: "iad", v4: FAR } } };
  const site = createSite(t, {
    node: { resolvers: [`127.0.0.1:${await freePort()}`] },
    allowAddresses: ["127.0.0.0/8"],
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    probes: { web: { kind: "tcp", port, intervalMs: 1000, timeoutMs: 1000, retries: 0, fall: 5 } },
    sources: each((kind) => ({
      ...sourceOf(kind),
      pop: "fra",
      ...(kind === "renamed" && { identity: "node" }),
    })),
    pools: {
      ...each((kind) => ({
        discover: kind,
        probes: ["web"],
        ...(kind === "up" ? { minUpRatio: 0.5 } : far),
      })),
      far,
    },
    maps: { world: { default: "EU" } },
    policies: each((kind) => ({
      pools: [kind, "far"],
      order: "nearest",
      picker: "rendezvous",
      answers: 1,
    })),
    zones: { "example.org": { file: "zone", steer: each((kind) => kind) } },
  });
  for (const [name, text] of Object.entries({ zone: zoneText(1), ...files }))
    site.write(name, text);
  return startTestDaemon(site);
}

/** The answer to each client. */
async function picksOf({ v4 }: TestDaemon, kind: string): Promise<readonly string[]> {
  const { socket, got } = await openStream(v4);
  const queries = CLIENTS.map((ecs, id) =>
    frame({ id, name: `${kind}.example.org`, type: "A", ecs }),
  );
  socket.write(Buffer.concat(queries));
  const replies = await got(CLIENTS.length);
  socket.destroy();
  return replies.toSorted((a, b) => a.id - b.id).map(({ answers }) => rdataOf(answers).join());
}

/** Runs each kind of deployment, and checks where the clients are sent meanwhile. */
async function deployAll(
  t: TestContext,
  sourceOf: (service: string) => object,
  files: object,
  publish: Publish,
) {
  const port = await freePort();
  const listeners = new Map<string, Server>();
  t.after(() => {
    for (const one of listeners.values()) one.close();
  });
  const listen = async (address: string): Promise<void> => {
    if (listeners.has(address)) return;
    listeners.set(address, createServer((socket) => socket.destroy()).listen(port, address));
    await once(listeners.get(address)!, "listening");
  };
  const machineOf = (kind: string, n: number, phase: Machine["phase"], name = "pod"): Machine => {
    return {
      name: `${name}${n}`,
      address: `127.9.${Object.keys(KINDS).indexOf(kind) + 1}.${n}`,
      phase,
    };
  };
  const firstOf = (kind: string) =>
    range(1, KINDS[kind]![0]).map((n) => machineOf(kind, n, "ready"));
  await listen(FAR);
  for (const kind of Object.keys(KINDS)) {
    for (const { address } of firstOf(kind)) await listen(address);
    await publish(kind, firstOf(kind));
  }
  const server = await startServer(t, sourceOf, files, port);
  const deploy = async (kind: string): Promise<void> => {
    let machines = firstOf(kind);
    let picks: readonly string[] = [];
    let away = 0;
    const sample = async (): Promise<void> => {
      picks = await picksOf(server, kind);
      away = Math.max(away, picks.filter((one) => !one.startsWith("127.9.") || one === FAR).length);
    };
    const become = async (next: Machine[], waitMs = 0): Promise<void> => {
      machines = next;
      await publish(kind, machines);
      await pause(waitMs);
      const ready = machines
        .flatMap(({ address, phase }) => (phase === "ready" ? address : []))
        .sort();
      await until(`${kind} has ${ready}`, async () => {
        await pause(100);
        await sample();
        return [...new Set(picks)].sort().join() === ready.join();
      });
    };
    await become(machines);
    // The last sample may have begun before all machines were up.
    await sample();
    const first = picks;
    away = 0;
    await KINDS[kind]![1]({
      async add(...numbers) {
        const [old, added] = [machines, numbers.map((n) => machineOf(kind, n, "starting"))];
        await become([...old, ...added], BOOT_MS);
        for (const { address } of added) await listen(address);
        await become([...old, ...numbers.map((n) => machineOf(kind, n, "ready"))]);
      },
      async remove(...numbers) {
        const leaving = numbers.map((n) => machineOf(kind, n, "leaving"));
        const staying = machines.filter(({ name }) => leaving.every((one) => one.name !== name));
        await become([...staying, ...leaving]);
        for (const { address } of leaving) listeners.get(address)!.close();
        await become(staying);
      },
      async replace(...numbers) {
        const next = numbers.map((n) => machineOf(kind, n, "ready", "new"));
        for (const { address } of next) await listen(address);
        await become(next);
        await until("the old names are gone", async () => {
          const { body } = await server.api("/api/v1/lookups");
          const own = body.find(({ key }: { key: string }) => key.startsWith(`source ${kind} `));
          return !JSON.stringify(own.targets).includes("pod");
        });
        await become(next, BOOT_MS);
      },
    });
    const moved = first.filter((one, i) => one !== picks[i]);
    const percent = (count: number) => `${(100 * count) / CLIENTS.length} %`;
    t.diagnostic(
      `${kind}: at most ${percent(away)} left the POP, ${percent(moved.length)} have another machine`,
    );
    assert.equal(away, 0, kind);
    const needless = first.filter(
      (one, i) => one !== picks[i] && picks.includes(one) && first.includes(picks[i]!),
    );
    assert.deepEqual(needless, [], kind);
  };
  const results = await Promise.allSettled(Object.keys(KINDS).map(deploy));
  assert.deepEqual(
    results.filter(({ status }) => status === "rejected"),
    [],
  );
}

const nodeOf = (address: string): string => `n${address.replaceAll(".", "-")}`;

test("no client leaves its POP in deployments of Kubernetes", {
  skip: skipWithout("kube-apiserver") || skipEtcd,
}, async (t) => {
  const { url, authority, api } = await startKubernetes(t, (await startEtcd(t)).url, "eu");
  await api("POST", "/api/v1/namespaces", { metadata: { name: "edge" } });
  const path = "/apis/discovery.k8s.io/v1/namespaces/edge/endpointslices";
  const publish: Publish = (service, machines) => {
    const pods = machines.map(({ name, address, phase }) => {
      const conditions = {
        ready: phase === "ready",
        serving: phase !== "starting",
        terminating: phase === "leaving",
      };
      return [name, { addresses: [address], nodeName: nodeOf(address), conditions }];
    });
    const metadata = { name: service, labels: { "kubernetes.io/service-name": service } };
    // Kubernetes refuses loopback addresses in other types of slices.
    const body = slice(service, Object.fromEntries(pods), { metadata, addressType: "FQDN" });
    return api("PATCH", `${path}/${service}`, body).catch(() => api("POST", path, body));
  };
  const cluster = { server: url, "certificate-authority-data": btoa(authority.certificate) };
  const files = { kubeconfig: kubeconfigText(cluster, { token: "admin" }) };
  const scope = { kubeconfig: "kubeconfig", namespace: "edge", timeoutSecs: 300 };
  await deployAll(t, (service) => ({ kubernetes: { ...scope, service } }), files, publish);
});

longTest(
  "no client leaves its POP in deployments of Consul",
  {
    skip: skipWithout("consul"),
  },
  async (t) => {
    const { url, api } = await startConsul(t);
    const Rules = 'node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }';
    await api("PUT", "acl/policy", { Name: "dns", Rules });
    const token = (await api("PUT", "acl/token", { Policies: [{ Name: "dns" }] })) as {
      SecretID: string;
    };
    const registered = new Map<string, readonly Machine[]>();
    const publish: Publish = async (Service, all) => {
      const machines = all.filter(({ phase }) => phase !== "leaving");
      for (const { name: ID, address: Address, phase } of machines) {
        const Check = {
          CheckID: ID,
          Name: "up",
          ServiceID: ID,
          Status: phase === "ready" ? "passing" : "critical",
        };
        await api("PUT", "catalog/register", {
          Node: nodeOf(Address),
          Address,
          Service: { ID, Service },
          Check,
        });
      }
      for (const { name, address } of registered.get(Service) ?? []) {
        if (machines.some((one) => one.name === name)) continue;
        await api("PUT", "catalog/deregister", { Node: nodeOf(address), ServiceID: name });
      }
      registered.set(Service, machines);
    };
    const common = { address: url, tokenFile: "token", timeoutSecs: 300 };
    await deployAll(
      t,
      (service) => ({ consul: { ...common, service } }),
      { token: token.SecretID },
      publish,
    );
  },
);
