// SPDX-License-Identifier: Apache-2.0
/** Endpoints from two real API servers of Kubernetes on etcd, through a whole server. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { parseAllDocuments } from "yaml";
import { watchKubernetes } from "../../../src/runtime/sources/kubernetes/source.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { until } from "../../support/daemon.ts";
import { noHelm, render } from "../../support/packages/helm.ts";
import { skipWithout, startKubernetes, steerTo } from "../../support/peers/orchestrators.ts";
import {
  kubeconfigText,
  kubernetesLookup,
  newFolder,
  record,
  slice,
} from "../../support/steering/sources.ts";

type Kubernetes = Awaited<ReturnType<typeof startKubernetes>>;

const CORE = "/api/v1/namespaces/edge";
const SLICES = "/apis/discovery.k8s.io/v1/namespaces/edge/endpointslices";
const RBAC = "/apis/rbac.authorization.k8s.io/v1";
const base64 = (text: string): string => Buffer.from(text).toString("base64");
const clusterOf = ({ url, authority }: Kubernetes, server = url) => ({
  server,
  "certificate-authority-data": base64(authority.certificate),
});

/** Creates or changes a slice. A number stands for 192.0.2.N. */
function put(cluster: Kubernetes, name: string, pods: Record<string, number | object>, more = {}) {
  const entries = Object.entries(pods).map(([pod, n]) => [
    pod,
    typeof n === "number" ? `192.0.2.${n}` : n,
  ]);
  const body = slice(name, Object.fromEntries(entries), more);
  return cluster
    .api("PATCH", `${SLICES}/${name}`, body)
    .catch(() => cluster.api("POST", SLICES, body));
}

const setIngress = (cluster: Kubernetes, ...ingress: readonly object[]) =>
  cluster.api("PATCH", `${CORE}/services/lb/status`, { status: { loadBalancer: { ingress } } });

async function allow(cluster: Kubernetes, user: string, resources: readonly string[]) {
  const metadata = { name: resources.join("-") };
  const rules = [{ apiGroups: ["", "discovery.k8s.io"], resources, verbs: ["list", "watch"] }];
  await cluster.api("POST", `${RBAC}/clusterroles`, { metadata, rules });
  const roleRef = { kind: "ClusterRole", ...metadata };
  const subjects = [{ kind: "User", name: user }];
  await cluster.api("POST", `${RBAC}/clusterrolebindings`, { metadata, roleRef, subjects });
}

async function tokenOf(cluster: Kubernetes, namespace: string, account: string): Promise<string> {
  const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`;
  return ((await cluster.api("POST", path, { spec: {} })) as { status: { token: string } }).status
    .token;
}

/** How often Services have been listed. */
async function countLists(cluster: Kubernetes): Promise<number> {
  const metrics = String(await cluster.api("GET", "/metrics"));
  const series = /^apiserver_request_total.*resource="services".*verb="LIST".* (\d+)$/gm;
  return [...metrics.matchAll(series)].reduce((sum, [, count]) => sum + Number(count), 0);
}

/** A balancer before the API server. While it is paused, it cuts connections and lets new ones wait. */
async function startBalancer(t: TestContext, port: number) {
  const open = new Set<Socket>();
  let resumed: Promise<unknown> = Promise.resolve();
  const server = createServer(async (socket) => {
    open.add(socket.on("error", () => {}).on("close", () => open.delete(socket)));
    await resumed;
    const other = connect(port, "127.0.0.1").on("error", () => socket.destroy());
    socket
      .on("close", () => other.destroy())
      .pipe(other)
      .pipe(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const cut = (): void => {
    for (const socket of open) socket.destroy();
  };
  t.after(() => {
    server.close();
    cut();
  });
  const pauseFor = async (work: () => Promise<unknown>): Promise<void> => {
    cut();
    resumed = work();
    await resumed;
  };
  return { url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`, pauseFor };
}

/** Starts two Kubernetes API servers on etcd, and a server that discovers endpoints from both. */
async function startWorld(t: TestContext) {
  const etcd = await startEtcd(t);
  const eu = await startKubernetes(t, etcd.url, "eu");
  const us = await startKubernetes(t, etcd.url, "us");
  for (const { api } of [eu, us])
    await api("POST", "/api/v1/namespaces", { metadata: { name: "edge" } });
  await eu.api("POST", `${CORE}/serviceaccounts`, { metadata: { name: "dns" } });
  await allow(eu, "system:serviceaccount:edge:dns", [
    "endpointslices",
    "services",
    "pods",
    "nodes",
  ]);
  await put(eu, "s1", { a: 1 });
  await put(us, "s1", { a: 51 });
  const metadata = { name: "lb", labels: { tier: "edge" }, annotations: { pop: "iad" } };
  await eu.api("POST", `${CORE}/services`, {
    metadata,
    spec: { type: "LoadBalancer", ports: [{ port: 443 }] },
  });
  const balancer = await startBalancer(t, eu.port);
  const { certificate, key } = us.authority.issue("dns");
  const scope = { namespace: "edge", service: "cache", timeoutSecs: 300 };
  const steered = await steerTo(
    t,
    {
      eu: { kubernetes: { kubeconfig: "eu.yaml", ...scope }, pop: "fra" },
      us: { kubernetes: { kubeconfig: "us.yaml", ...scope }, pop: "iad" },
      lb: {
        kubernetes: {
          kubeconfig: "eu.yaml",
          role: "loadBalancers",
          namespace: "*",
          selector: "tier=edge",
          timeoutSecs: 300,
        },
      },
    },
    { pods: ["eu", "us"], lb: ["lb"] },
    {
      "eu.yaml": kubeconfigText(clusterOf(eu, balancer.url), { tokenFile: "token" }),
      token: await tokenOf(eu, "edge", "dns"),
      "us.yaml": kubeconfigText(clusterOf(us), {
        "client-certificate-data": base64(certificate),
        "client-key-data": base64(key),
      }),
    },
  );
  return { etcd, eu, us, balancer, ...steered };
}

const skip = skipWithout("kube-apiserver") || skipEtcd;

test("pools follow Services in two clusters", { skip }, async (t) => {
  const { etcd, eu, us, balancer, site, answers, timed, says } = await startWorld(t);
  const follow = (t: TestContext, more = {}) =>
    record(
      t,
      watchKubernetes,
      kubernetesLookup({ kubeconfig: site.path("eu.yaml"), timeoutMs: 300_000, ...more }),
    );

  await t.test(
    "a missing permission is reported, and the source starts when it is granted",
    async () => {
      await answers("pods", [1]);
      await says(
        "us",
        /dns needs permission to list endpointslices.discovery.k8s.io in the namespace edge/,
      );
      await allow(us, "dns", ["endpointslices"]);
      await answers("pods", [1, 51]);
    },
  );

  await t.test("Pods are added, terminated and removed, for IPv4 and IPv6", async () => {
    await timed("a new Pod", () => put(eu, "s1", { a: 1, b: 2 }), "pods", [1, 2, 51]);
    await put(eu, "v6", { a: { addresses: ["2001:db8::1"] } }, { addressType: "IPv6" });
    await answers("pods", ["2001:db8::1"], "AAAA");
    const ending = {
      addresses: ["192.0.2.2"],
      conditions: { ready: false, serving: true, terminating: true },
    };
    await timed("an ending Pod", () => put(eu, "s1", { a: 1, b: ending }), "pods", [1, 51]);
    await timed("a Pod in the other cluster", () => put(us, "s2", { b: 52 }), "pods", [1, 51, 52]);
    await timed("a removed slice", () => us.api("DELETE", `${SLICES}/s2`), "pods", [1, 51]);
  });

  await t.test("a balancer gets its address", async () => {
    await says("lb", /edge\/lb has no address yet/);
    await timed(
      "the address of a balancer",
      () => setIngress(eu, { ip: "192.0.2.80" }),
      "lb",
      [80],
    );
  });

  await t.test("annotations of Pods and labels of Nodes are followed", async (t) => {
    const spec = { containers: [{ name: "c", image: "none" }] };
    await eu.api("POST", `${CORE}/pods`, {
      metadata: { name: "a", annotations: { w: "7" } },
      spec,
    });
    await eu.api("POST", "/api/v1/nodes", { metadata: { name: "n1", labels: { size: "9" } } });
    await put(eu, "s1", { a: { addresses: ["192.0.2.1"], nodeName: "n1", zone: "z1" } });
    const seen = follow(t, { labels: ["pod:w", "node:size", "zone"] });
    await seen.has("a");
    const labels = { "pod:w": "7", "node:size": "9", zone: "z1" };
    assert.deepEqual(seen.targets.get("a"), {
      id: "a",
      v4: "192.0.2.1",
      v6: "2001:db8::1",
      port: 8080,
      labels,
    });
    await eu.api("PATCH", `${CORE}/pods/a`, { metadata: { annotations: { w: "8" } } });
    await seen.until(() => seen.targets.get("a")!.labels!["pod:w"] === "8");
  });

  await t.test(
    "a resource version expired by compaction causes a new list, not a failure",
    async (t) => {
      const seen = follow(t, { role: "loadBalancers", service: "lb" });
      await seen.has("lb.192.0.2.80");
      await setIngress(eu, { ip: "192.0.2.80" }, { hostname: "lb.example" });
      await seen.has("lb.192.0.2.80", "lb.lb.example");
      const lists = await countLists(eu);
      await balancer.pauseFor(async () => {
        for (const n of [81, 82, 83]) await setIngress(eu, { ip: `192.0.2.${n}` });
        etcd.ctl(
          "compact",
          /"Revision" : (\d+)/.exec(etcd.ctl("get", "none", "-w", "fields"))![1]!,
        );
      });
      await seen.has("lb.192.0.2.83");
      assert.doesNotMatch(seen.history.join(), /!|\.8[12]/);
      await answers("lb", [83]);
      assert.ok((await countLists(eu)) >= lists + 2);
    },
  );

  await t.test("watches resume after a restart of the API server", async () => {
    await eu.kill();
    await says("eu", /the connection was cut/);
    await answers("pods", [1, 51]);
    await eu.start();
    await timed("a Pod after a restart", () => put(eu, "s1", { a: 1, c: 3 }), "pods", [1, 3, 51]);
  });

  await t.test("a refused token removes no endpoint, and a new token is read", async () => {
    await balancer.pauseFor(async () => site.replace("token", "wrong"));
    await says("eu", /does not accept the credentials \(401\)/);
    await put(eu, "s1", { a: 1, d: 4 });
    await answers("pods", [1, 3, 51]);
    site.replace("token", await tokenOf(eu, "edge", "dns"));
    await answers("pods", [1, 4, 51]);
  });

  await t.test("Nodes and balancers follow the Pods behind them", (t) => tryRoles(t, us));
  await t.test("paged lists, a credential plugin and a server of another CA are handled", (t) =>
    tryMany(t, us, eu),
  );
  await t.test("the roles of the Helm chart are enough", { skip: noHelm }, (t) => tryChart(t, eu));
});

/** Gateways are custom resources. */
async function defineGateways({ api }: Kubernetes): Promise<void> {
  const group = "gateway.networking.k8s.io";
  const schema = {
    openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
  };
  await api("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    metadata: {
      name: `gateways.${group}`,
      annotations: { "api-approved.kubernetes.io": "unapproved, a test" },
    },
    spec: {
      ...{ group, scope: "Namespaced", names: { plural: "gateways", kind: "Gateway" } },
      versions: [{ name: "v1", served: true, storage: true, schema }],
    },
  });
  const gateway = {
    ...{ apiVersion: `${group}/v1`, kind: "Gateway", metadata: { name: "gw" } },
    status: { addresses: [{ value: "192.0.2.73" }, { type: "NamedAddress", value: "static" }] },
  };
  const path = `/apis/${group}/v1/namespaces/default/gateways`;
  await until("Gateways are defined", () => api("POST", path, gateway).then(() => true));
}

/** Checks that the roles for Nodes, load balancers, Ingresses and Gateways follow their Pods. */
async function tryRoles(t: TestContext, cluster: Kubernetes): Promise<void> {
  const { api } = cluster;
  const balance = async (path: string, name: string, spec: object, ip: string) => {
    await api("POST", path, { metadata: { name }, spec });
    await api("PATCH", `${path}/${name}/status`, {
      status: { loadBalancer: { ingress: [{ ip }] } },
    });
  };
  await balance(
    `${CORE}/services`,
    "cache",
    { type: "LoadBalancer", ports: [{ port: 80 }] },
    "192.0.2.71",
  );
  const defaultBackend = { service: { name: "cache", port: { number: 80 } } };
  await balance(
    "/apis/networking.k8s.io/v1/namespaces/edge/ingresses",
    "in",
    { defaultBackend },
    "192.0.2.72",
  );
  await defineGateways(cluster);
  await api("POST", "/api/v1/nodes", { metadata: { name: "n1" } });
  const pod = (conditions: object) =>
    put(cluster, "s1", { a: { addresses: ["192.0.2.51"], nodeName: "n1", conditions } });
  await pod({ ready: true });
  const kubeconfig = newFolder(t)("config", kubeconfigText(clusterOf(cluster), { token: "admin" }));
  const roles = [
    { role: "nodes" },
    { role: "loadBalancers" },
    { role: "ingress", name: "in" },
    { role: "gateway", name: "default/gw" },
  ] as const;
  const all = roles.map((more) =>
    record(t, watchKubernetes, kubernetesLookup({ kubeconfig, ...more })),
  );
  await all[0]!.until(() => all[0]!.warning === "Node n1 has no external address");
  const addresses = [
    { type: "InternalIP", address: "10.0.0.1" },
    { type: "ExternalIP", address: "192.0.2.70" },
  ];
  await api("PATCH", "/api/v1/nodes/n1/status", { status: { addresses } });
  const are = async (...phases: readonly (string | undefined)[]) => {
    for (const [i, seen] of all.entries()) {
      const shown = () => [...seen.targets.values()].map(({ v4, phase }) => [v4, phase]).join();
      await seen.until(() => shown() === [`192.0.2.${70 + i}`, phases[i]].join());
    }
  };
  await are();
  await pod({ ready: false });
  await are("starting", "failing", "failing", "failing");
  await pod({ ready: false, serving: true, terminating: true });
  await are("leaving", "leaving", "leaving", "leaving");
  await pod({ ready: true });
  await are();
}

async function tryMany(t: TestContext, cluster: Kubernetes, other: Kubernetes): Promise<void> {
  for (let i = 0; i < 260; i += 1)
    await cluster.api("POST", SLICES, slice(`m${i}`, { [`m${i}`]: "192.0.2.99" }));
  const file = newFolder(t);
  const args = [JSON.stringify({ status: { token: "admin" } })];
  const user = { exec: { apiVersion: "client.authentication.k8s.io/v1", command: "echo", args } };
  const follow = (name: string, fields: object) =>
    record(
      t,
      watchKubernetes,
      kubernetesLookup({ kubeconfig: file(name, kubeconfigText(fields, user)), intervalMs: 1000 }),
    );
  const seen = follow("right", clusterOf(cluster));
  await seen.until(() => seen.targets.size === 261);
  await follow("authority", clusterOf(other, cluster.url)).fails(
    /not signed by a trusted authority/,
  );
  await follow("name", { ...clusterOf(cluster), "tls-server-name": "other" }).fails(
    /for another name/,
  );
  assert.equal(seen.history.length, 1);
}

async function tryChart(t: TestContext, cluster: Kubernetes): Promise<void> {
  assert.doesNotMatch(render({}).yaml, /kind: (ServiceAccount|Role)|Token: true/);
  const read = ["endpointslices", "services", "pods", "nodes", "ingresses", "gateways"];
  const file = newFolder(t);
  for (const namespace of ["edge", "*"]) {
    const { yaml } = render({ discovery: { enabled: true, namespaces: [namespace], read } });
    assert.match(yaml, /serviceAccountName: azimuth\n +automountServiceAccountToken: true/);
    const paths: string[] = [];
    for (const object of parseAllDocuments(yaml).map((one) => one.toJS())) {
      if (!/Role|ServiceAccount/.test(object?.kind)) continue;
      const scope = /^Cluster/.test(object.kind)
        ? ""
        : `/namespaces/${object.metadata.namespace ?? "default"}`;
      const path = `${/Role/.test(object.kind) ? RBAC : "/api/v1"}${scope}/${object.kind.toLowerCase()}s`;
      await cluster.api("POST", `${path}?fieldValidation=Strict`, object);
      paths.push(`${path}/${object.metadata.name}`);
    }
    const user = { token: await tokenOf(cluster, "default", "azimuth") };
    const kubeconfig = file(`config${paths.length}`, kubeconfigText(clusterOf(cluster), user));
    const labels = ["pod:w", "node:size", "service:x"];
    const seen = record(t, watchKubernetes, kubernetesLookup({ kubeconfig, namespace, labels }));
    await seen.has(...["a", "d"].map((pod) => (namespace === "*" ? `${pod}.edge` : pod)));
    const ingress = { kubeconfig, namespace, role: "ingress", name: "none" } as const;
    await record(t, watchKubernetes, kubernetesLookup(ingress)).has();
    for (const path of paths) await cluster.api("DELETE", path);
  }
}
