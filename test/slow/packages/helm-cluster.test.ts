// SPDX-License-Identifier: Apache-2.0
/**
 * Helm installs the chart in a real control plane of Kubernetes, whose pods run as processes. They
 * form a cluster with one set of DNSSEC keys.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes, X509Certificate } from "node:crypto";
import { join } from "node:path";
import { type TestContext } from "node:test";
import { isCertificateFor } from "../../../src/runtime/net/tls-files.ts";
import { newAuthority } from "../../support/authority.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { createFolder } from "../../support/control.ts";
import { until, zoneText } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import { netnsReason } from "../../support/netns.ts";
import { IMAGE } from "../../support/packages/containers.ts";
import { lacksCommit, RELEASES } from "../../support/packages/earlier-version.ts";
import { CHART, noHelm, runHelm } from "../../support/packages/helm.ts";
import { type KubeObject, startKubelet } from "../../support/packages/kubelet.ts";
import {
  skipWithout,
  startControllers,
  startKubernetes,
} from "../../support/peers/orchestrators.ts";

const skip = noHelm || skipEtcd || skipWithout("kube-apiserver") || netnsReason();
const VOTERS = ["azimuth-0", "azimuth-1", "azimuth-2"];
const VOTER_NAMES = VOTERS.flatMap((name) => [name, `${name}.azimuth-servers`]);
const WAIT = ["--wait", "--wait-for-jobs"];

/** `www` has the address 192.0.2.`serial`. */
const valuesOf = (serial: number, more: object) => ({
  service: { type: "ClusterIP" },
  config: {
    node: { workers: 1, resolvers: ["127.0.0.1:5353"] },
    zones: { "example.org": { file: "zones/example.org.zone", dnssec: "on" } },
  },
  zoneFiles: { "example.org": zoneText(serial, `www A 192.0.2.${serial}`) },
  ...more,
});

type Chart = Awaited<ReturnType<typeof open>>;

async function open(t: TestContext) {
  const kubernetes = await startKubernetes(t, (await startEtcd(t)).url, "chart");
  const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
  await kubernetes.api("POST", "/api/v1/namespaces", { metadata: { name: "dns", labels } });
  const kubeconfig = startControllers(t, kubernetes);
  const api = (method: string, path: string, body?: object): Promise<KubeObject> => {
    const group = path.startsWith("statefulsets") ? "/apis/apps/v1" : "/api/v1";
    return kubernetes.api(method, `${group}/namespaces/dns/${path}`, body);
  };
  const node = startKubelet(t, api);
  const helm = (words: readonly string[], values?: object) =>
    runHelm(kubeconfig, [...words, "--namespace", "dns"], values).catch((error: Error) => {
      throw new Error(`${error.message}\n${node.logs()}`);
    });
  return {
    api,
    node,
    helm,
    keysOf: (pod: string) => node.containers.keysAt(node.pod(pod)),
    upgrade: (values: object, ...flags: readonly string[]) =>
      helm(["upgrade", "--install", "azimuth", CHART, ...flags], values),
    azimuth: (pod: string, ...words: readonly string[]) =>
      node.pod(pod).exec(...IMAGE.entrypoint, ...words),
    async validate(pods: readonly string[], keys: string, serial: number): Promise<void> {
      for (const pod of pods)
        await node.containers.validate(node.pod(pod), keys, `192.0.2.${serial}`);
    },
  };
}

longTest("the chart makes a cluster, and keeps it over upgrades", { skip }, async (t) => {
  const { api, node, helm, upgrade, azimuth, keysOf, validate } = await open(t);
  const cluster = { enabled: true, followers: 1 };
  const all = [...VOTERS, "azimuth-follower-0"];
  assert.doesNotMatch(await upgrade(valuesOf(1, { cluster }), ...WAIT), /WARNING|delete pod/);
  const keys = await keysOf("azimuth-0");
  await validate(all, keys, 1);
  const secrets = async (): Promise<KubeObject[]> => {
    const names = ["voter", "follower", "cluster"];
    return Promise.all(names.map(async (one) => (await api("GET", `secrets/azimuth-${one}`)).data));
  };
  const made = await secrets();

  await t.test("a follower has no secret of the voters, and none of their names", async () => {
    const [voter, follower, shared] = made;
    const decoded = (text: string) => Buffer.from(text, "base64").toString();
    const finds = async (pod: string, text: string) =>
      (await node.pod(pod).exec("grep", "-rqsF", text, "/run", "/etc", "/var")).code === 0;
    const keyLine = decoded(voter["tls.key"]).split("\n")[2]!;
    for (const text of [keyLine, decoded(shared["signing.secret"]), decoded(shared.token)]) {
      assert.equal(await finds("azimuth-0", `${text}`), true);
      assert.equal(await finds("azimuth-follower-0", `${text}`), false);
    }
    const certificate = new X509Certificate(decoded(follower["tls.crt"]));
    assert.equal(certificate.ca, false);
    assert.ok(VOTER_NAMES.every((name) => !isCertificateFor(certificate, name)));
  });

  await t.test("an upgrade makes a revision, and restarts no server", async () => {
    const before = all.map(node.pod);
    const added = await azimuth(
      "azimuth-1",
      "record",
      "add",
      "example.org",
      "api",
      "A",
      "192.0.2.99",
    );
    assert.equal(added.code, 0, added.text);
    await upgrade(valuesOf(2, { cluster }), ...WAIT);
    await validate(all, keys, 2);
    assert.ok(all.every((name, i) => node.pod(name) === before[i]));
    assert.deepEqual(await secrets(), made);
    assert.match((await azimuth("azimuth-1", "history")).text, /Helm release azimuth, revision 2/);
  });

  await t.test("a wrong configuration replaces no pod, and a rollback works", async () => {
    const before = all.map(node.pod);
    const wrong = valuesOf(3, { cluster, zoneFiles: { "example.org": "www A nothing\n" } });
    Object.assign(wrong.config.node, { workers: 2 });
    await assert.rejects(upgrade(wrong), /pre-upgrade hooks failed/);
    await until("the Job names the file", () =>
      /example\.org\.zone:1/.test(node.logs("azimuth-check")),
    );
    assert.ok(all.every((name, i) => node.pod(name) === before[i]));
    await validate(all, keys, 2);
    await helm(["rollback", "azimuth", "1", ...WAIT]);
    await validate(all, keys, 1);
  });

  await t.test("all pods move to other addresses, and the autoscaler removes none", async () => {
    const before = all.map((name) => node.pod(name).address);
    await api("PATCH", "statefulsets/azimuth-follower/scale", { spec: { replicas: 2 } });
    const values = valuesOf(4, { cluster, autoscaling: { enabled: true, minReplicas: 1 } });
    Object.assign(values.config.node, { log: { level: "warn" } });
    await upgrade(values, ...WAIT);
    assert.equal((await api("GET", "statefulsets/azimuth-follower")).spec.replicas, 2);
    assert.match(node.logs("azimuth-apply"), /Waiting until these pods are replaced/);
    await until("the new follower is ready", () => node.isReady("azimuth-follower-1"));
    await validate([...all, "azimuth-follower-1"], keys, 4);
    assert.ok(all.every((name) => !before.includes(node.pod(name).address)));
    const newest = `@${node.pod("azimuth-follower-1").address}`;
    assert.equal(
      await node.containers.client("dig", newest, "+short", "api.example.org"),
      "192.0.2.99\n",
    );
    await until("the fleet is sound", async () => {
      const { code, text } = await azimuth("azimuth-2", "fleet");
      assert.match(text, /follower-0\.azimuth\.internal[\s\S]*follower-1\.azimuth\.internal/);
      return code === 0;
    });
  });
});

/** Upgrades independent servers to a cluster, and follows the notes. Gives the keys that they had. */
async function becomeCluster(chart: Chart, replicas: number, names: object = {}, first = CHART) {
  const { api, node, helm, upgrade, keysOf } = chart;
  await helm(["install", "azimuth", first, ...WAIT], valuesOf(1, { replicas }));
  const pods = VOTERS.slice(0, replicas);
  const signed = (pod: string) => until(`${pod} signs`, async () => (await keysOf(pod)) || null);
  const keys = await Promise.all(pods.map(signed));
  const notes = await upgrade(valuesOf(2, { cluster: { enabled: true, followers: 1, ...names } }));
  const old = [...notes.matchAll(/delete pod (\S+)/g)].map(([, name]) => name!);
  assert.deepEqual(old, pods.toReversed());
  await until("the third voter runs", () => node.pod("azimuth-2"));
  for (const name of old) {
    const before = node.pod(name);
    await api("DELETE", `pods/${name}`);
    await until(`${name} is back`, () => node.pod(name) !== before && node.isReady(name));
  }
  return keys;
}

/** Waits until all servers sign with the same one of these keys. */
async function settle({ node, keysOf, validate }: Chart, known: readonly string[]): Promise<void> {
  await until("all have the same keys", async () => {
    const keys = await keysOf("azimuth-2");
    await validate([...VOTERS, "azimuth-follower-0"], keys, 2);
    return known.includes(keys);
  }).catch((error) => assert.fail(`${error.cause}\n${node.logs()}`));
}

longTest("a single server keeps its keys in a cluster with given Secrets", { skip }, async (t) => {
  const chart = await open(t);
  const authority = newAuthority(createFolder(t).folder);
  const issue = (name: string, others: readonly string[] = []) => {
    const { certificate, key } = authority.issue(name, 30, others);
    return { "tls.crt": certificate, "tls.key": key, "ca.crt": authority.certificate };
  };
  const random = () => `${randomBytes(32).toString("hex")}\n`;
  const secrets = {
    voters: issue("azimuth-0", VOTER_NAMES.slice(1)),
    followers: issue("*.azimuth.internal"),
    shared: { "signing.secret": random(), token: random() },
  };
  for (const [name, stringData] of Object.entries(secrets)) {
    await chart.api("POST", "secrets", { metadata: { name }, stringData });
  }
  const names = {
    voterSecretName: "voters",
    followerSecretName: "followers",
    secretName: "shared",
  };
  await settle(chart, await becomeCluster(chart, 1, names));
  await assert.rejects(chart.api("GET", "secrets/azimuth-voter"), /404/);
});

longTest(
  "servers that sign independently by the chart of 0.6.0 can become a cluster",
  { skip: skip || lacksCommit(RELEASES["0.6.0"]) },
  async (t) => {
    const chart = await open(t);
    const earlier = join(createFolder(t).folder, "chart.tgz");
    const tree = `${RELEASES["0.6.0"]}:deploy/helm`;
    execFileSync("git", ["archive", "--prefix=azimuth/", "--output", earlier, tree], {
      cwd: join(CHART, "../.."),
    });
    const keys = await becomeCluster(chart, 2, {}, earlier);
    assert.notEqual(keys[0], keys[1]);
    await settle(chart, keys);
  },
);
