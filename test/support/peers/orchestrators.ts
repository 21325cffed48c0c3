// SPDX-License-Identifier: Apache-2.0
/** A real Consul and a real API server of Kubernetes on loopback, and a server that steers to what they list. */
import { type ChildProcess, spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import type { TestContext } from "node:test";
import { createSecureContext } from "node:tls";
import { readBody, sendRequest } from "../../../src/base/system/http-client.ts";
import { newAuthority } from "../authority.ts";
import { createSite, startTestDaemon, until, zoneText } from "../daemon.ts";
import { ask } from "../daemon-client.ts";
import { freePort } from "../ports.ts";
import { kubeconfigText } from "../steering/sources.ts";

function findProgram(name: string): string | null {
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), "/opt/azimuth-sources/bin"];
  return folders.map((folder) => join(folder, name)).find((file) => existsSync(file)) ?? null;
}

/** Why tests with this program are skipped, or false. */
export function skipWithout(name: "consul" | "kube-apiserver"): string | false {
  return findProgram(name) === null && `no ${name} here: scripts/install-peers.sh --clients`;
}

/** A program with a folder, which can be killed and started again. */
function createProgram(t: TestContext, name: string) {
  const folder = mkdtempSync(join(tmpdir(), `azimuth-${name}-`));
  let child: ChildProcess | null = null;
  const kill = async (): Promise<void> => {
    if (child === null || child.exitCode !== null || child.signalCode !== null) return;
    child.kill("SIGKILL");
    await once(child, "exit");
  };
  t.after(async () => {
    await kill();
    rmSync(folder, { recursive: true, force: true });
  });
  const write = (file: string, text: string): string => {
    writeFileSync(join(folder, file), text);
    return join(folder, file);
  };
  const run = (args: readonly string[]): void => {
    const log = openSync(join(folder, "log"), "a");
    child = spawn(findProgram(name)!, args, {
      stdio: ["ignore", log, log],
      env: { GOMAXPROCS: "1" },
    });
  };
  return { folder, write, run, kill };
}

async function call(request: Parameters<typeof sendRequest>[0]): Promise<unknown> {
  const response = await sendRequest({ ...request, signal: AbortSignal.timeout(60_000) });
  const text = String(await readBody(response));
  if (response.statusCode! > 299) throw new Error(`${request.url}: ${response.statusCode} ${text}`);
  return response.headers["content-type"]?.includes("json") ? JSON.parse(text) : text;
}

/** One server with ACLs that deny by default. `api` has all rights. */
export async function startConsul(t: TestContext) {
  const { folder, write, run, kill } = createProgram(t, "consul");
  const [http, server, serf_lan] = [await freePort(), await freePort(), await freePort()];
  const master = "00000000-0000-0000-0000-000000000001";
  const config = {
    ...{ server: true, bootstrap: true, node_name: "main", data_dir: join(folder, "data") },
    ...{ bind_addr: "127.0.0.1", client_addr: "127.0.0.1", disable_update_check: true },
    ports: { http, server, serf_lan, serf_wan: -1, dns: -1, grpc: -1 },
    performance: { raft_multiplier: 1 },
    acl: { enabled: true, default_policy: "deny", tokens: { master, agent: master } },
  };
  const url = `http://127.0.0.1:${http}`;
  const api = (method: string, path: string, body?: object) =>
    call({
      ...{ method, url: new URL(`${url}/v1/${path}`), body: body && JSON.stringify(body) },
      headers: { "x-consul-token": master },
    });
  const start = async (): Promise<void> => {
    run(["agent", `-config-file=${write("consul.json", JSON.stringify(config))}`]);
    await until("Consul has its ACLs", () => api("GET", "acl/policies").then(() => true));
  };
  await start();
  const wipe = (): void => rmSync(config.data_dir, { recursive: true });
  return { url, api, start, kill, wipe };
}

/** A cluster without nodes or controllers, under its own prefix in etcd. `api` has all rights. */
export async function startKubernetes(t: TestContext, etcdUrl: string, name: string) {
  const { folder, write, run, kill } = createProgram(t, "kube-apiserver");
  const authority = newAuthority(folder);
  const own = authority.issue("kubernetes");
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const signer = write("signer.key", String(privateKey.export({ type: "sec1", format: "pem" })));
  const port = await freePort();
  const flags = {
    ...{ "etcd-servers": etcdUrl, "etcd-prefix": `/${name}`, "cert-dir": folder },
    ...{ "bind-address": "127.0.0.1", "secure-port": port },
    // Only written down. Loopback is refused here.
    ...{ "advertise-address": "192.0.2.254", "endpoint-reconciler-type": "none" },
    ...{ "tls-cert-file": write("own.crt", own.certificate) },
    ...{
      "tls-private-key-file": write("own.key", own.key),
      "client-ca-file": join(folder, "ca.crt"),
    },
    ...{ "token-auth-file": write("tokens.csv", "admin,admin,1,system:masters\n") },
    ...{ "authorization-mode": "RBAC", "service-account-issuer": "https://kubernetes.test" },
    ...{ "service-account-key-file": signer, "service-account-signing-key-file": signer },
    ...{ "service-cluster-ip-range": "10.0.0.0/24", "disable-admission-plugins": "ServiceAccount" },
    // Services are watched in etcd itself, so that its compaction expires their versions.
    "watch-cache-sizes": "services#0",
  };
  const url = `https://127.0.0.1:${port}`;
  const secureContext = createSecureContext({ ca: authority.certificate });
  const api = (method: string, path: string, body?: object) => {
    const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
    const headers = { authorization: "Bearer admin", "content-type": type };
    return call({
      method,
      url: new URL(url + path),
      headers,
      secureContext,
      body: JSON.stringify(body),
    });
  };
  const start = async (): Promise<void> => {
    run(Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`));
    await until("Kubernetes is ready", async () => {
      await new Promise((resolve) => setTimeout(resolve, 500));
      return (await api("GET", "/readyz")) === "ok";
    });
  };
  await start();
  return { url, port, authority, api, start, kill };
}

/** Starts the controllers that make and remove pods. Gives a kubeconfig with all rights. */
export function startControllers(
  t: TestContext,
  { url, authority }: Awaited<ReturnType<typeof startKubernetes>>,
): string {
  const { write, run } = createProgram(t, "kube-controller-manager");
  const cluster = { server: url, "certificate-authority": write("ca.crt", authority.certificate) };
  const kubeconfig = write("kubeconfig", kubeconfigText(cluster, { token: "admin" }));
  run([
    `--kubeconfig=${kubeconfig}`,
    "--controllers=statefulset,job,garbagecollector",
    "--leader-elect=false",
    "--secure-port=0",
  ]);
  return kubeconfig;
}

/** A server that answers `POOL.example.org` with all endpoints of each pool. */
export async function steerTo(
  t: TestContext,
  sources: Readonly<Record<string, object>>,
  pools: Readonly<Record<string, readonly string[]>>,
  files: Readonly<Record<string, string>>,
) {
  const each = (value: (name: string) => unknown) =>
    Object.fromEntries(Object.keys(pools).map((name) => [name, value(name)]));
  const site = createSite(t, {
    node: { resolvers: [`127.0.0.1:${await freePort()}`] },
    allowAddresses: ["192.0.2.0/24", "2001:db8::/32"],
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    sources,
    pools: each((name) => ({ discover: pools[name] })),
    maps: { world: { default: "EU" } },
    policies: each((pool) => ({ pool, order: "weight", picker: "all", answers: 8 })),
    zones: { "example.org": { file: "zone", steer: each((name) => name) } },
  });
  for (const [name, text] of Object.entries({ zone: zoneText(1), ...files }))
    site.write(name, text);
  const server = await startTestDaemon(site);
  let last: readonly string[] = [];
  /** Waits for exactly these addresses. A number stands for 192.0.2.N. */
  const answers = async (pool: string, wanted: readonly (number | string)[], type = "A") => {
    const texts = wanted.map((one) => (typeof one === "number" ? `192.0.2.${one}` : one)).sort();
    await until(`${pool} has ${texts}`, async () => {
      last = await ask(server.v4, `${pool}.example.org`, type);
      if (last.join() !== texts.join()) throw new Error(`it has ${last}`);
      return true;
    });
  };
  /** Makes a change, and prints how long the answer takes to follow it. */
  const timed = async (
    what: string,
    change: () => unknown,
    ...wanted: Parameters<typeof answers>
  ) => {
    const startMs = performance.now();
    await change();
    await answers(...wanted);
    t.diagnostic(`${what}: answered after ${Math.round(performance.now() - startMs)} ms`);
  };
  /** Waits until the API says this about a source. */
  const says = (id: string, words: RegExp) =>
    until(`source ${id} says ${words}`, async () => {
      const { body } = await server.api("/api/v1/sources");
      const text = JSON.stringify(body.find((one: { source: string }) => one.source === id));
      if (!words.test(text)) throw new Error(text);
      return true;
    });
  return { site, server, answers, timed, says };
}
