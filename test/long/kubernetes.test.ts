// SPDX-License-Identifier: Apache-2.0
/**
 * The Helm chart on real kubelets, with the values and commands of docs/kubernetes.md. It reports the queries that
 * each operation loses. AZIMUTH_TEST_IMAGES names a folder that keeps the images for the next run.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { parse, stringify } from "yaml";
import { until, untilPasses } from "../support/daemon.ts";
import { Kubernetes, NODES, PATIENCE_MS, whyNoNodes } from "../support/kubernetes/cluster.ts";
import { buildImage } from "../support/kubernetes/images.ts";
import { MACHINE_SETTINGS } from "../support/kubernetes/node.ts";
import { lacksCommit, RELEASES } from "../support/packages/earlier-version.ts";
import { CHART } from "../support/packages/helm.ts";

const ROOT = join(import.meta.dirname, "../..");
const EARLIER = "0.6.0";
const ADDRESS = "192.0.2.53";
const VOTERS = ["azimuth-0", "azimuth-1", "azimuth-2"];
const CLAIMS = VOTERS.map((name) => `state-${name}`).join(" ");
const UPGRADE = "helm upgrade azimuth deploy/helm --reuse-values --wait --wait-for-jobs";
/** Far above what a rollout loses, and far below what one server that takes queries too early costs. */
const LOSS_RATIO_MAX = 0.02;

const skip = whyNoNodes() || lacksCommit(RELEASES[EARLIER]);

const manual = readFileSync(join(ROOT, "docs/kubernetes.md"), "utf8");
const findBlock = (part: string): string =>
  [...manual.matchAll(/^```\w*\n([\s\S]*?)^```/gm)].find(([, text]) => text!.includes(part))![1]!;
const findCommand = (start: string): string =>
  new RegExp(`^\\$ (${start}.*)`, "m").exec(manual)![1]!;

const scratch = mkdtempSync(join(tmpdir(), "azimuth-images-"));
after(() => rmSync(scratch, { recursive: true }));

const readMachineSettings = () =>
  Object.keys(MACHINE_SETTINGS).map((name) => readFileSync(`/proc/sys/${name}`, "utf8"));

function buildFrom(name: string, context: string): string {
  const { appVersion } = parse(readFileSync(join(context, "deploy/helm/Chart.yaml"), "utf8"));
  const folder = process.env["AZIMUTH_TEST_IMAGES"] ?? scratch;
  return buildImage(folder, name, context, `registry.example.org/azimuth:${appVersion}`);
}

/** Starts Kubernetes and returns helpers that install, query and upgrade the Helm chart. */
async function open(t: TestContext, archives: readonly string[]) {
  const settings = readMachineSettings();
  const kubernetes = await Kubernetes.start(t, archives);
  assert.deepEqual(readMachineSettings(), settings);
  mkdirSync(join(kubernetes.folder, "deploy"));
  symlinkSync(CHART, join(kubernetes.folder, "deploy/helm"));

  const run = (script: string) => kubernetes.run(script);
  const get = async (what: string, path: string) =>
    (await run(`kubectl get ${what} --output 'jsonpath=${path}'`)).trim();
  const startProgram = (name: string, args: string) =>
    kubernetes.startBeside(
      name,
      `${process.execPath} ${ROOT}/test/support/kubernetes/${name}.ts ${args}`,
    );
  const dig = async (server: string, question: string) =>
    (await run(`dig @${server} +short ${question}`)).trim();
  const listServers = (field: string) =>
    get("pods --selector app.kubernetes.io/name=azimuth", `{.items[*].${field}}`);

  return {
    run,
    get,
    dig,
    listServers,
    startProgram,
    write: (name: string, text: string) => writeFileSync(join(kubernetes.folder, name), text),
    /** Tries again, because the voters may be electing a leader after a pod was replaced. */
    setRecord: (pod: string, record: string) =>
      untilPasses(
        "the cluster takes changes",
        () => run(`kubectl exec ${pod} -- azimuth record set example.org ${record}`),
        PATIENCE_MS,
      ),
    /** The different answers of all servers. */
    async digAll(question: string): Promise<string[]> {
      const addresses = (await listServers("status.podIP")).split(" ");
      return [...new Set(await Promise.all(addresses.map((one) => dig(one, question))))];
    },
    /** Gives the Service its address, as the controller of a cloud would, and waits for the install. */
    async finishInstall(): Promise<void> {
      const status = JSON.stringify({ status: { loadBalancer: { ingress: [{ ip: ADDRESS }] } } });
      await run(`kubectl patch service azimuth --subresource status --type merge -p '${status}'`);
      const port = await get("service azimuth", "{.spec.healthCheckNodePort}");
      startProgram("balancer", `${ADDRESS} ${port} ${NODES.map(({ v4 }) => v4).join(" ")}`);
      await run(`
        kubectl wait job --all --for condition=Complete --timeout 5m
        kubectl rollout status statefulset --timeout 5m`);
      await until("the address answers", () => dig(ADDRESS, "www.example.org"), PATIENCE_MS);
    },
    /** The upgrade fails, prints the reason, and leaves pods and files as they are. */
    async assertRefused(setting: string, reason: RegExp): Promise<void> {
      const look = () =>
        Promise.all([
          listServers("metadata.uid"),
          get("statefulsets", "{.items[*].metadata.generation}"),
          get("configmap azimuth", "{.data}"),
        ]);
      const before = await look();
      await assert.rejects(
        run(`helm upgrade azimuth deploy/helm -f values.yaml --set ${setting}`),
        reason,
      );
      assert.deepEqual(await look(), before);
    },
  };
}

/** Returns a function that runs an operation as a test, and reports the queries that were lost meanwhile. */
function countLosses(t: TestContext, log: string) {
  const read = () => readFileSync(log, "latin1");
  return (name: string, operation: () => Promise<void>) =>
    t.test(name, async (step) => {
      const start = read().length;
      await operation();
      // A loss is known only after its timeout.
      const end = read().length + 60;
      await until("the last queries have ended", () => read().length >= end);

      const letters = read().slice(start);
      const [lost, failed] = ["l", "f"].map((letter) => letters.split(letter).length - 1);
      step.diagnostic(`of ${letters.length} queries, ${lost} were lost and ${failed} failed`);
      assert.ok(lost! + failed! <= LOSS_RATIO_MAX * letters.length);
    });
}

test(`a cluster of ${EARLIER} is upgraded, scaled and restored`, { skip }, async (t) => {
  execSync(`git archive --prefix earlier/ ${RELEASES[EARLIER]} | tar -xC ${scratch}`, {
    cwd: ROOT,
  });
  const earlier = join(scratch, "earlier");
  const site = await open(t, [buildFrom(EARLIER, earlier), buildFrom("current", ROOT)]);
  const { run, get, dig, digAll, listServers } = site;
  const values = parse(findBlock("cluster: { enabled: true }"));
  values.config.zones["example.org"].dnssec = "on";
  values.config.node = { cluster: { verdicts: "own" } };
  site.write("values.yaml", stringify(values));
  await run("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted");
  await run(findCommand("helm install").replace("deploy/helm", `${earlier}/deploy/helm`));
  await site.finishInstall();
  const keys = await dig(ADDRESS, "example.org DNSKEY");
  assert.match(keys, /^257 /);
  const measure = countLosses(t, site.startProgram("steady-client", ADDRESS));

  await measure("the upgrade keeps the keys", async () => {
    await run(`${UPGRADE} --timeout 10m`);
    assert.doesNotMatch(await listServers("spec.containers[0].image"), new RegExp(EARLIER));
    assert.deepEqual(await digAll("example.org DNSKEY"), [keys]);
    await site.setRecord("azimuth-0", "added A 192.0.2.99");
  });

  await t.test("a wrong configuration replaces no pod", async () => {
    await site.assertRefused("config.pools.web.endpoints.fra1.wieght=2", /error .*wieght/);
    await site.assertRefused("config.node.wokers=2", /error .*wokers/);
    await site.assertRefused("config.node.cluster.profile=moon", /error .*moon/);
  });

  await measure("a revision waits for the pods that have its Secret", async () => {
    await run("kubectl create secret generic keys --from-literal tsig=$(openssl rand -base64 32)");
    const key = { algorithm: "hmac-sha256", secretFile: "/run/secrets/azimuth/tsig" };
    const zones = { "example.org": { allowTransfer: [{ key: "tsig" }] } };
    site.write(
      "more.yaml",
      stringify({ secretName: "keys", config: { keys: { tsig: key }, zones } }),
    );
    await run(`${UPGRADE} --timeout 10m --values more.yaml`);
    const log = await run("kubectl logs --selector app.kubernetes.io/name=azimuth-apply --tail -1");
    assert.match(log, /Waiting until these pods are replaced[\s\S]*Revision 2 is agreed on/);
    assert.doesNotMatch(log, /SECRET_FILE|no progress/);
  });

  await measure("followers are added and removed, and the autoscaler removes none", async () => {
    await run(`${UPGRADE} --set cluster.followers=4`);
    assert.deepEqual(await digAll("added.example.org"), ["192.0.2.99"]);
    await run(`${UPGRADE} --set cluster.followers=3`);
    await run("kubectl wait pod/azimuth-follower-3 --for delete --timeout 5m");

    const before = await listServers("metadata.uid");
    for (const most of [10, 11]) {
      await run(`${UPGRADE} --set autoscaling.enabled=true,autoscaling.maxReplicas=${most}`);
      assert.equal(await get("statefulset azimuth-follower", "{.spec.replicas}"), "3");
    }
    assert.equal(await listServers("metadata.uid"), before);
  });

  await measure("the voters lose their volumes, and a backup brings all back", async () => {
    await run(findBlock("azimuth backup"));
    await run(`kubectl delete pvc ${CLAIMS} --wait=false; kubectl delete pod ${VOTERS.join(" ")}`);
    await run("helm upgrade azimuth deploy/helm --reuse-values");
    const readLog = () =>
      run("kubectl logs --selector app.kubernetes.io/name=azimuth-apply --tail -1");
    const isRefused = async () => /DNSSEC_EARLIER_KEYS[\s\S]*it refuses/.test(await readLog());
    await until("the Job names the keys of the followers", isRefused, PATIENCE_MS);
    assert.deepEqual((await digAll("example.org DNSKEY")).filter(Boolean), [keys]);

    for (const step of ["restore=true", "fleet recover", "restore=false"]) {
      await run(findBlock(step));
    }
    assert.deepEqual(await digAll("example.org DNSKEY"), [keys]);
    assert.deepEqual(await digAll("added.example.org"), ["192.0.2.99"]);
    await site.setRecord("azimuth-2", "later A 192.0.2.98");
    assert.deepEqual(await digAll("later.example.org"), ["192.0.2.98"]);
    const { members } = JSON.parse(
      await run("kubectl exec azimuth-1 -- azimuth fleet --json || true"),
    );
    assert.deepEqual(members.map(({ name }: { name: string }) => name).sort(), VOTERS);
  });
});

test("the first example fits two small nodes, and becomes a POP", { skip }, async (t) => {
  const site = await open(t, [buildFrom("current", ROOT)]);
  const { run, get, dig } = site;
  const install = findCommand("helm install");
  const assertNodesAnswer = async (): Promise<void> => {
    for (const address of NODES.flatMap(({ v4, v6 }) => [v4, v6])) {
      assert.equal(await dig(address, "ns1.example.org"), ADDRESS);
    }
  };
  site.write("values.yaml", findBlock("cluster: { enabled: true }"));

  await t.test("a wrong configuration installs nothing", async () => {
    await assert.rejects(run(`${install} --set config.node.wokers=2`), /error .*wokers/);
    assert.equal(await get("statefulsets", "{.items}"), "[]");
    await run("helm uninstall azimuth");
  });

  await run(install);
  await site.finishInstall();
  assert.equal(await run(findCommand("dig")), "198.51.100.1\n");

  await t.test("the Service gets a second family", async () => {
    site.write("families.yaml", findBlock("ipFamilyPolicy"));
    await run(`${UPGRADE} --values families.yaml`);
    const v6 = await get("service azimuth", "{.spec.clusterIPs[1]}");
    assert.equal(await until("IPv6 answers", () => dig(v6, "ns1.example.org")), ADDRESS);
  });

  await t.test("followers answer at XDP on their nodes, and agents report", async () => {
    await run(findBlock("secret generic agent"));
    site.write("pop.yaml", `${findBlock("hostNetwork: true")}${findBlock("latencies: ss")}`);
    await run(`${UPGRADE} --timeout 10m --values pop.yaml`);
    for (const follower of ["azimuth-follower-0", "azimuth-follower-1"]) {
      const isAtXdp = async () => {
        await assertNodesAnswer();
        return /mode native, answered [1-9]/.test(
          await run(`kubectl exec ${follower} -- azimuth status`),
        );
      };
      await until(`${follower} answers at XDP`, isAtXdp, PATIENCE_MS);
    }

    const token = atob(await get("secret agent", "{.data.load}")).trim();
    for (const { v4 } of NODES) {
      const load = await run(`curl -sf -H 'Authorization: Bearer ${token}' http://${v4}:8080/load`);
      assert.match(load, /connections/);
    }
    assert.doesNotMatch(await run("kubectl logs daemonset/azimuth-agent"), /cannot be run/);
    await run("kubectl exec daemonset/azimuth-agent -- ss -tln");
  });

  await t.test("independent servers use their nodes as another user, and are checked", async () => {
    await run("helm uninstall azimuth --wait --cascade foreground");
    await run(`kubectl delete pvc ${CLAIMS}`);
    const own = "cluster.enabled=false,service.type=ClusterIP,hostNetwork=true,userId=2000";
    await run(`${install} --wait --set ${own}`);
    await assertNodesAnswer();
    assert.equal(await run("kubectl exec azimuth-0 -- id -u"), "2000\n");
    await site.assertRefused(`${own},config.pools.web.endpoints.fra1.wieght=2`, /error .*wieght/);
  });

  await t.test("an independent server is restored", async () => {
    const record = (verb: string) =>
      run(`kubectl exec azimuth-0 -- azimuth record ${verb} example.org added A 192.0.2.99`);
    await record("add");
    await run(findBlock("azimuth backup"));
    await record("remove --force");
    for (const step of ["restore=true", "restore=false"]) await run(findBlock(step));
    const address = await get("pod azimuth-0", "{.status.podIP}");
    assert.equal(await dig(address, "added.example.org"), "192.0.2.99");
  });
});
