// SPDX-License-Identifier: Apache-2.0
/** The Helm chart: what it renders is valid, the server accepts its configuration, and wrong values are named. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { test } from "node:test";
import { parse, parseAllDocuments, stringify } from "yaml";
import { severityOf } from "../../../src/base/common/faults.ts";
import { checkConfig } from "../../../src/reconciler/offline/check-config.ts";
import { createFolder } from "../../support/control.ts";
import { createSite, type Site, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { noHelm, openSchemas, render } from "../../support/packages/helm.ts";

interface Resource {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly annotations: Readonly<Record<string, string>>;
  };
  readonly data: Readonly<Record<string, string>>;
  // biome-ignore lint/suspicious/noExplicitAny: as many shapes as kinds.
  readonly spec: any;
}

const page = readFileSync(new URL("../../../docs/kubernetes.md", import.meta.url), "utf8");
const blocks = [...page.matchAll(/^( *)```yaml\n([\s\S]*?)^ *```/gm)].map(([, indent, text]) =>
  text!.replaceAll(new RegExp(`^${indent}`, "gm"), ""),
);
const block = (part: string) => parse(blocks.find((text) => text.includes(part))!);

const cluster = { enabled: true };

const resources = (values: unknown): readonly Resource[] => {
  const { yaml, error } = render(values);
  assert.equal(error, "");
  return parseAllDocuments(yaml).flatMap((one) => (one.toJS() as Resource | null) ?? []);
};

test("the rendered chart is valid for Kubernetes", { skip: noHelm }, (t) => {
  const kinds = ["service-v1", "configmap-v1", "statefulset-apps-v1", "job-batch-v1"];
  const schemas = openSchemas(t, [
    ...kinds,
    ...["poddisruptionbudget-policy-v1", "horizontalpodautoscaler-autoscaling-v2"],
  ]);
  if ("missing" in schemas) return t.skip(schemas.missing);
  const all = {
    ...block("pops:"),
    ...block("queriesPerReplica"),
    cluster: { enabled: false },
    ...{ secretName: "keys", podLabels: { team: "dns" }, nodeSelector: { role: "dns" } },
    ...{ extraVolumes: [{ name: "big", emptyDir: {} }], tolerations: [{ operator: "Exists" }] },
    ...{ extraVolumeMounts: [{ name: "big", mountPath: "/zones" }], priorityClassName: "high" },
    ...{ imagePullSecrets: [{ name: "registry" }], podAnnotations: { a: "b" }, affinity: {} },
  };
  const few = { persistence: { enabled: false }, service: { type: "ClusterIP" } };
  const texts = [{}, all, few].map((values) => render(values).yaml);
  const told = schemas.validate(texts.join("\n---\n"));
  assert.match(told, /^Summary: 26 resources .* Valid: 25, Invalid: 0, Errors: 0, Skipped: 1$/);
  const wrong = schemas.validate(texts[0]!.replace("podManagementPolicy", "podManagement"));
  assert.match(wrong, /podManagement' not allowed/);
});

test("the server accepts the configurations of the guide", { skip: noHelm }, async (t) => {
  for (const values of [
    {},
    block("pops:"),
    block("replicas: 1"),
    block("primaries:"),
    block("configText"),
    block("hostNetwork"),
  ]) {
    const found = resources(values);
    const { data } = found.find(({ kind }) => kind === "ConfigMap")!;
    const { write } = createFolder(t);
    const volumes = found.flatMap(({ spec }) => spec?.template?.spec.volumes ?? []);
    const { configMap } = volumes.find(({ name }) => name === "zones");
    const zones = found.find(({ metadata }) => metadata.name === configMap.name)!;
    for (const [key, text] of Object.entries(zones.data ?? {})) write(`zones/${key}`, text);
    const config = parse(data["azimuth.yaml"]!);
    // To read the database of countries takes a second, each time.
    if (config.maps) config.maps.world = { default: "EU" };
    assert.deepEqual(config.node.listen, ["*:53"]);
    // Secrets come from elsewhere.
    for (const key of Object.values<{ secretFile: string }>(config.keys ?? {})) {
      key.secretFile = write("key", Buffer.alloc(32).toString("base64"));
    }
    const { faults } = await checkConfig(write("azimuth.yaml", stringify(config)));
    const errors = faults.filter((one) => severityOf(one) === "error");
    assert.deepEqual(errors, []);
  }
});

test("the autoscaler scales the servers by query rate", { skip: noHelm }, () => {
  const found = resources(block("queriesPerReplica"));
  const { spec } = found.find(({ kind }) => kind === "HorizontalPodAutoscaler")!;
  assert.deepEqual(spec.metrics[0].pods, {
    metric: { name: block("seriesQuery").rules.custom[0].name.as },
    target: { type: "AverageValue", averageValue: "50000" },
  });
  assert.equal(found.find(({ kind }) => kind === "StatefulSet")!.spec.replicas, undefined);
});

test("in a cluster the autoscaler and the budget apply to the followers", { skip: noHelm }, () => {
  const values = { autoscaling: { enabled: true }, disruptionBudget: { maxUnavailable: 5 } };
  const found = resources({ cluster, ...values });
  const specs = (wanted: string) => found.filter(({ kind }) => kind === wanted).map((o) => o.spec);
  const role = (labels: Record<string, string>) => labels["app.kubernetes.io/component"];
  assert.equal(specs("HorizontalPodAutoscaler")[0].scaleTargetRef.name, "azimuth-follower");
  assert.deepEqual(
    specs("StatefulSet").map((one) => `${role(one.template.metadata.labels)} ${one.replicas}`),
    ["voter 3", "follower undefined"],
  );
  assert.deepEqual(
    specs("PodDisruptionBudget").map((o) => `${role(o.selector.matchLabels)} ${o.maxUnavailable}`),
    ["voter 1", "follower 5"],
  );
});

test("only several independent servers that sign are refused", { skip: noHelm }, () => {
  const zones = (dnssec: unknown) => ({ zones: { "example.org": { file: "a", dnssec } } });
  const config = zones(true);
  const etcd = { cluster: { etcd: { endpoints: ["https://etcd:2379"] } } };
  const cases: readonly (readonly [object, boolean])[] = [
    [{ config }, true],
    [{ config: zones("strict") }, true],
    [{ configText: "zoneDefaults: { dnssec: on }" }, true],
    [{ config, replicas: 1, autoscaling: { enabled: true } }, true],
    [{}, false],
    [{ config: zones("off") }, false],
    [{ config: zones(false) }, false],
    [{ config, replicas: 1 }, false],
    [{ config, cluster }, false],
    [{ config: { ...config, node: etcd } }, false],
  ];
  for (const [values, isRefused] of cases) {
    assert.match(
      render(values).error,
      isRefused ? /own DNSSEC keys/ : /^$/,
      JSON.stringify(values),
    );
  }
});

test("the Service has the ports of DNS over TLS and HTTPS", { skip: noHelm }, () => {
  const tls = { listen: ["0.0.0.0:853", "[::]:853", "127.0.0.1:8853"], listenHttps: ["*:443"] };
  const { spec } = resources({ config: { node: { tls } } }).find(({ kind }) => kind === "Service")!;
  assert.deepEqual(spec.ports.slice(2), [
    { name: "doh-443", port: 443, targetPort: 443, protocol: "TCP" },
    { name: "dot-853", port: 853, targetPort: 853, protocol: "TCP" },
  ]);
});

test("the chart renders with missing cluster values, as --reuse-values gives them", {
  skip: noHelm,
}, () => {
  assert.deepEqual(resources({ cluster: null }), resources({}));
  const found = resources({ cluster: { enabled: true, followers: null, secretName: null } });
  assert.equal(found.findLast(({ kind }) => kind === "StatefulSet")!.spec.replicas, 2);
});

const podsOf = (found: readonly Resource[], wanted: string) =>
  found.filter(({ kind }) => kind === wanted).map(({ spec }) => spec.template.spec);

test("values without the keys added after 0.5.0 render the same resources", {
  skip: noHelm,
}, () => {
  const service = { ipFamilyPolicy: null, ipFamilies: null };
  const earlier = { hostNetwork: null, userId: null, agent: null, restore: null, service };
  assert.deepEqual(resources(earlier), resources({}));
});

test("a hook checks the files that independent servers get", { skip: noHelm }, () => {
  const found = resources({ ...block("pops:"), cluster: { enabled: false } });
  const dataOf = (name: string) =>
    found.find(({ kind, metadata }) => kind === "ConfigMap" && metadata.name === name)!.data;
  const [{ volumes }] = podsOf(found, "Job");
  const checked = volumes.flatMap(({ configMap }: { configMap?: { name: string } }) =>
    configMap ? [dataOf(configMap.name)] : [],
  );
  assert.deepEqual(checked, [dataOf("azimuth"), dataOf("azimuth-zones")]);
  const job = found.find(({ kind }) => kind === "Job")!;
  assert.equal(job.metadata.annotations["helm.sh/hook"], "pre-install,pre-upgrade");
});

test("an install does not wait for a Secret that is made afterwards", { skip: noHelm }, () => {
  assert.deepEqual(podsOf(resources({ secretName: "later" }), "Job"), []);
});

test("zones that fill Helm's Secret are not copied a third time for a Job", {
  skip: noHelm,
}, () => {
  const zoneFiles = { "example.org": "www A 192.0.2.1\n".repeat(32_000) };
  assert.deepEqual(podsOf(resources({ zoneFiles }), "Job"), []);
});

test("the check Job gets no mesh sidecar, and Argo CD replaces the apply Job", {
  skip: noHelm,
}, () => {
  const found = resources({ cluster, podAnnotations: { "linkerd.io/inject": "enabled" } });
  const jobOf = (part: string) =>
    found.find(({ kind, metadata }) => kind === "Job" && metadata.name.includes(part))!;
  const { labels, annotations } = jobOf("-check").spec.template.metadata;
  assert.equal(annotations["linkerd.io/inject"], "disabled");
  assert.equal(labels["sidecar.istio.io/inject"], "false");

  const { metadata, spec } = jobOf("-apply-");
  assert.equal(spec.template.metadata.annotations["linkerd.io/inject"], "enabled");
  assert.equal(metadata.annotations["argocd.argoproj.io/sync-options"], "Force=true,Replace=true");
});

test("a parent chart may set enabled, and two IP families imply RequireDualStack", {
  skip: noHelm,
}, () => {
  const found = resources({ enabled: true, service: { ipFamilies: ["IPv6", "IPv4"] } });
  const { ipFamilyPolicy } = found.find(({ kind }) => kind === "Service")!.spec;
  assert.equal(ipFamilyPolicy, "RequireDualStack");
});

test("each container has a memory limit that is not below its request", { skip: noHelm }, () => {
  for (const [given, wanted] of [
    [{}, "1Gi"],
    [null, "1Gi"],
    [{ requests: { memory: "256Mi" }, limits: { cpu: "2" } }, "1Gi"],
    [{ requests: { memory: "1536Mi" } }, "1536Mi"],
    [{ requests: { memory: "4Gi" } }, "4Gi"],
    [{ limits: { memory: "768Mi" } }, "768Mi"],
  ] as const) {
    const found = resources({ cluster, resources: given });
    const limits = [...podsOf(found, "StatefulSet"), ...podsOf(found, "Job")]
      .flatMap(({ containers, initContainers = [] }) => [...containers, ...initContainers])
      .map((container) => container.resources.limits.memory);
    assert.deepEqual([...new Set(limits)], [wanted]);
  }
});

test("Jobs request few resources, and keep the limits of the servers", { skip: noHelm }, () => {
  const limits = { cpu: "4", memory: "2Gi" };
  const jobs = podsOf(resources({ cluster, resources: { limits } }), "Job");
  const wanted = { requests: { cpu: "100m", memory: "128Mi" }, limits };
  assert.deepEqual(
    jobs.map(({ containers }) => containers[0].resources),
    [wanted, wanted],
  );
});

test("only followers use the host network, and they run as root only for XDP", {
  skip: noHelm,
}, () => {
  const values = { ...block("hostNetwork"), cluster, userId: 2000 };
  values.config.node.listen = ["192.0.2.53:53"];
  values.config.node.tls = { listen: ["192.0.2.53:853", "[2001:db8::53]:853"] };
  const found = resources(values);
  const [voter, follower] = podsOf(found, "StatefulSet");
  assert.deepEqual([voter.hostNetwork, follower.hostNetwork], [undefined, true]);
  assert.equal(follower.dnsPolicy, "ClusterFirstWithHostNet");
  assert.equal(follower.securityContext.sysctls, undefined);
  assert.equal(voter.securityContext.sysctls[1].value, "2000 2000");

  const rightsOf = (pod: typeof voter) => {
    const { runAsUser, capabilities } = {
      ...pod.securityContext,
      ...pod.containers[0].securityContext,
    };
    return `${runAsUser} ${capabilities.add}`;
  };
  assert.equal(rightsOf(voter), "2000 NET_BIND_SERVICE");
  assert.equal(rightsOf(follower), "0 NET_BIND_SERVICE,BPF,PERFMON,NET_ADMIN");
  for (const half of [{ hostNetwork: true }, { config: block("hostNetwork").config }]) {
    assert.equal(rightsOf(podsOf(resources(half), "StatefulSet")[0]), "1000 NET_BIND_SERVICE");
  }

  const { data } = found.find(({ metadata }) => metadata.name === "azimuth-nodes")!;
  const [ofVoter, ofFollower] = ["voter", "follower"].map(
    (role) => parse(data[`${role}.yaml`]!).node,
  );
  assert.deepEqual([ofVoter.listen, ofVoter.xdp], [["*:53"], undefined]);
  assert.deepEqual([ofVoter.tls, ofFollower.tls], [{ listen: ["*:853"] }, values.config.node.tls]);
  assert.deepEqual(
    [ofFollower.listen, ofFollower.xdp],
    [["192.0.2.53:53"], { interfaces: ["eth0"] }],
  );
});

test("the Service has both families, and agents are probed where they listen", {
  skip: noHelm,
}, () => {
  const service = { ...block("ipFamilyPolicy").service, ipFamilies: ["IPv6", "IPv4"] };
  const { agent } = block("latencies");
  agent.config.listen = "[::]:9000";
  const found = resources({ service, agent });
  const { ipFamilyPolicy, ipFamilies } = found.find(({ kind }) => kind === "Service")!.spec;
  assert.deepEqual({ ipFamilyPolicy, ipFamilies }, service);

  const [{ hostNetwork, containers }] = podsOf(found, "DaemonSet");
  assert.equal(hostNetwork, true);
  assert.deepEqual(containers[0].readinessProbe.tcpSocket, { host: "::1", port: 9000 });
  const { data } = found.find(({ metadata }) => metadata.name === "azimuth-agent")!;
  assert.deepEqual(parse(data["agent.yaml"]!), agent.config);
});

test("a restore stops the voters, and leaves the followers as they are", { skip: noHelm }, () => {
  const setsOf = (found: readonly Resource[]) => found.filter(({ kind }) => kind === "StatefulSet");
  const found = resources({ cluster, restore: true });
  const [voters, followers] = setsOf(found);
  assert.equal(voters!.spec.replicas, 0);
  const { updateStrategy, ...spec } = followers!.spec;
  assert.deepEqual(spec, setsOf(resources({ cluster }))[1]!.spec);
  assert.ok(updateStrategy.rollingUpdate.partition > spec.replicas, "a newer chart replaces none");
  const [state] = found.find(({ kind }) => kind === "Pod")!.spec.volumes;
  assert.equal(state.persistentVolumeClaim.claimName, "state-azimuth-0");
  assert.ok(found.every(({ metadata }) => !metadata.name.includes("-apply-")));
});

test("wrong values are refused by name", { skip: noHelm }, () => {
  const cases: readonly (readonly [unknown, RegExp])[] = [
    [{ replicaCount: 3 }, /'replicaCount' not allowed/],
    [{ configText: "node: {}" }, /node belongs in config/],
    [{ replicas: 0 }, /'\/replicas': minimum: got 0, want 1/],
    [{ config: { node: { listen: ["*:5353"] } } }, /'\/config\/node\/listen'/],
    [{ autoscaling: { enabled: true, minReplicas: 20 } }, /minReplicas is greater than/],
    [{ cluster, persistence: { enabled: false } }, /set persistence.enabled=true/],
    [{ cluster: { ...cluster, voterSecretName: "a" } }, /set both cluster.voterSecretName and/],
    [{ cluster, secretName: "azimuth-cluster" }, /followers would get the Secret azimuth-cluster/],
    [
      { cluster: { ...cluster, voterSecretName: "a", followerSecretName: "a" } },
      /followers would get the Secret a /,
    ],
    [{ cluster: { ...cluster, followers: 0 }, hostNetwork: true }, /applies to the followers/],
    [{ hostNetwork: true, config: { node: { listen: ["*:5353"] } } }, /needs port 53/],
    [{ agent: { ...block("latencies").agent, secretName: "" } }, /set agent.secretName/],
    [{ restore: true, persistence: { enabled: false } }, /restore needs a volume/],
    [{ cluster, config: { node: { name: "ns1" } } }, /decides config.node.name: remove it/],
    [{ cluster, config: { node: { signing: { secretFile: "a" } } } }, /node.signing.secretFile/],
  ];
  for (const [values, wanted] of cases) assert.match(render(values).error, wanted);
});

test("a new zone does not change the pods", { skip: noHelm }, () => {
  const pods = (zoneFiles: object) =>
    resources({ zoneFiles }).find(({ kind }) => kind === "StatefulSet")!.spec.template;
  assert.deepEqual(pods({ "example.org": "a", "example.net": "b" }), pods({}));
});

test("configText keeps its key order and its literal values", { skip: noHelm }, () => {
  const configText =
    "zones:\n  cat.example: { catalog: { groups: { vip: {}, basic: {} } } }\npops: { osl: { country: NO } }\n";
  const { data } = resources({ configText }).find(({ kind }) => kind === "ConfigMap")!;
  const { zones, pops } = parse(data["azimuth.yaml"]!);
  assert.deepEqual(Object.keys(zones["cat.example"].catalog.groups), ["vip", "basic"]);
  assert.equal(pops.osl.country, "NO");
});

test("the job of Prometheus has the name that the alerts use", { skip: noHelm }, () => {
  const found = resources({ serviceMonitor: { enabled: true } });
  const { jobLabel } = found.find(({ kind }) => kind === "ServiceMonitor")!.spec;
  const service = found.find(({ metadata }) => metadata.name === "azimuth-servers")!;
  assert.equal(service.metadata.labels[jobLabel], "azimuth");
});

/** Updates `zones/` as the kubelet does: a new folder, a switch of `..data`, and a link for each key. */
function project(site: Site, turn: number, files: Readonly<Record<string, string>>): void {
  const at = (name: string): string => site.path(`zones/${name}`);
  for (const [key, text] of Object.entries(files)) site.write(`zones/..${turn}/${key}`, text);
  symlinkSync(`..${turn}`, at("..data_tmp"));
  renameSync(at("..data_tmp"), at("..data"));
  const linked = readdirSync(at("")).filter((name) => !name.startsWith(".."));
  for (const key of Object.keys(files)) {
    if (!linked.includes(key)) symlinkSync(`..data/${key}`, at(key));
  }
  for (const key of linked) if (!(key in files)) rmSync(at(key));
  rmSync(at(`..${turn - 1}`), { recursive: true, force: true });
}

test("a server picks up the zones volume, also if its configuration is updated first", async (t) => {
  const site = createSite(t, { zoneFolders: ["zones"] });
  const zone = (serial: number): string => zoneText(serial, `www A 192.0.2.${serial}`);
  project(site, 1, { "a.example.zone": zone(1) });
  const server = await startTestDaemon(site);
  const serves = (name: string, address: string | undefined) =>
    until(`${name} is ${address}`, async () => (await ask(server.v4, name))[0] === address);
  await serves("www.a.example", "192.0.2.1");
  project(site, 2, { "a.example.zone": zone(2) });
  await serves("www.a.example", "192.0.2.2");
  site.configure({ zoneFolders: ["zones"], zones: { "c.example": { file: "zones/c.zone" } } });
  await server.api("/api/v1/reload", "POST");
  project(site, 3, { "b.example.zone": zone(3), "c.zone": zone(4) });
  await serves("www.b.example", "192.0.2.3");
  await serves("www.c.example", "192.0.2.4");
  await serves("www.a.example", undefined);
});

test("metrics need a token unless something is to scrape them", { skip: noHelm }, () => {
  const findOpen = (values: unknown) => /withoutToken: (\w+)/.exec(render(values).yaml)?.[1];
  assert.equal(findOpen({}), "health");
  assert.equal(findOpen({ serviceMonitor: { enabled: true } }), "metrics");
});
