// SPDX-License-Identifier: Apache-2.0
/** The services of the Compose file for a cluster, run as processes with their own commands and volumes. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { chownSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { until, untilPasses } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import { netnsReason } from "../../support/netns.ts";
import { type Container, createContainers, IMAGE } from "../../support/packages/containers.ts";

const FILE = join(import.meta.dirname, "../../../deploy/azimuth-cluster/compose.yaml");

interface Service {
  readonly hostname?: string;
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
  readonly working_dir: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly sysctls?: Readonly<Record<string, number>>;
  readonly tmpfs: readonly string[];
  readonly volumes: readonly string[];
  readonly healthcheck: { readonly test?: readonly string[] };
  readonly networks?: { readonly default: { readonly ipv4_address?: string } };
}

const { services } = parse(readFileSync(FILE, "utf8"), { merge: true }) as {
  readonly services: Readonly<Record<string, Service>>;
};

/** Containers are called `SERVICE` or `SERVICE.NUMBER`, and keep their volumes when they are made anew. */
function openProject(t: TestContext) {
  const containers = createContainers(t);
  const running = new Map<string, Container>();
  const serviceOf = (name: string): Service => services[name.split(".")[0]!]!;
  const mount = (name: string, text: string) => {
    const own = `${name}${text.replaceAll("/", "-")}`;
    const [volume, target, mode] = text.includes(":") ? text.split(":") : [own, text];
    const source = join(containers.folder, `volume-${volume}`);
    mkdirSync(source, { recursive: true });
    chownSync(source, 1000, 1000);
    return { source, target: target!, isReadOnly: mode === "ro" };
  };
  const start = (name: string): void => {
    const service = serviceOf(name);
    const container = containers.start({
      // Docker takes twelve hexadecimal digits. The hardest case is a name without a letter.
      hostname: service.hostname ?? String(randomInt(1e11, 1e12)),
      address: service.networks?.default.ipv4_address && running.get(name)?.address,
      workingFolder: service.working_dir,
      command: [...service.entrypoint, ...service.command].map((one) => one.replaceAll("$$", "$")),
      env: service.environment ?? {},
      sysctls: service.sysctls ?? {},
      mounts: [...service.tmpfs, ...service.volumes].map((text) => mount(name, text)),
    });
    running.set(name, container);
    containers.publish([...running].map(([one, { address }]) => [one, address]));
  };
  const isDone = async (name: string): Promise<boolean> => {
    const [, ...check] = serviceOf(name).healthcheck.test ?? [];
    const container = running.get(name)!;
    return (
      (check.length === 0 ? container.exitCode() : (await container.exec(...check)).code) === 0
    );
  };
  return {
    containers,
    container: (name: string) => running.get(name)!,
    /** Resolves when the servers are healthy, and the others have ended well. */
    async up(names: readonly string[]): Promise<void> {
      for (const name of names) start(name);
      for (const name of names) {
        await until(`${name} is up`, () => isDone(name)).catch((error: Error) => {
          const logs = [...running].map(([one, container]) => `${one}:\n${container.log()}`);
          assert.fail([error.message, ...logs].join("\n"));
        });
      }
    },
    stop: () => Promise.all(running.values().map((one) => one.stop())),
    async azimuth(name: string, line: string): Promise<string> {
      const { code, text } = await running.get(name)!.exec(...IMAGE.entrypoint, ...line.split(" "));
      assert.equal(code, 0, text);
      return text;
    },
  };
}

test("Docker Compose accepts the file", (t) => {
  const env = { ...process.env, AZIMUTH_PUBLISH: "192.0.2.53:53" };
  const { error, status, stdout, stderr } = spawnSync("docker-compose", ["-f", FILE, "config"], {
    env,
  });
  if (error !== undefined)
    return t.skip("no docker-compose here: scripts/install-peers.sh --clients");
  assert.equal(status, 0, String(stderr));
  assert.match(String(stdout), /192\.0\.2\.53/);
});

longTest("three voters and their followers sign alike", { skip: netnsReason() }, async (t) => {
  const { containers, container, up, stop, azimuth } = openProject(t);
  const all = Object.keys(services);
  const servers = all.filter((name) => !name.startsWith("invite"));
  await up(all);
  await azimuth("ns2", "zone add example.org --nameservers ns1.example.net --dnssec on");
  await azimuth("ns3", "record add example.org www A 192.0.2.1");
  const keys = await until(
    "it signs",
    async () => (await containers.keysAt(container("ns1"))) || null,
  );
  const validate = async (names: readonly string[], wanted: string): Promise<void> => {
    for (const name of names) {
      const check = () => containers.validate(container(name), keys, wanted).then(() => true);
      await until(`${name} serves ${wanted}`, check);
    }
  };
  await validate(servers, "192.0.2.1");

  const secret = await container("ns2").exec("sh", "-c", "cat state/identity/signing*");
  const token = await container("ns2").exec("cat", "/home/node/token");
  for (const { text } of [secret, token]) {
    const search = ["grep", "-rqsFe", text.trim(), "/var/lib/azimuth", "/home/node"];
    assert.equal((await container("ns3").exec(...search)).code, 0);
    assert.equal((await container("follower").exec(...search)).code, 1);
  }

  await stop();
  await up([...all, "follower.2"]);
  await untilPasses("it takes a change", () =>
    azimuth("ns1", "record set example.org www A 192.0.2.2"),
  );
  await validate([...servers, "follower.2"], "192.0.2.2");
  await until("all are listed", async () => {
    const fleet = await azimuth("ns3", "fleet");
    return fleet.match(/^ns\d +\S+ +(leader|voter) /gm)?.length === 3 && /\b2 of 2\b/.test(fleet);
  });
});
