// SPDX-License-Identifier: Apache-2.0
/**
 * The first server of docs/tutorial.md with its two web servers, at their own addresses and ports. It needs a
 * network namespace of its own (`runAlone`). The web server near Washington runs in a further one, like a container.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import type { TestContext } from "node:test";
import { findServerPid } from "../../../src/runtime/threads/claim.ts";
import { newCertificate } from "../certificates.ts";
import { createSite, httpRequest, runAzimuth, type Site, until } from "../daemon.ts";
import { readPage } from "../page.ts";
import { findDaemon } from "../peers/peers.ts";
import { runVerb } from "../verbs.ts";

export const NS1 = "192.0.2.53";
export const FRANKFURT = "192.0.2.11";
export const WASHINGTON = "198.51.100.11";

/** The words of a command of the manual, without `azimuth`. */
export const splitCommand = (line: string): string[] =>
  line.replaceAll("'", "").trim().split(/ +/).slice(1);

/** For a process that a command has left in the background. Returns the function that ends it sooner. */
export function stopAtEnd(site: Site, findPid: () => number | null): () => void {
  let isStopped = false;
  const stop = (): void => {
    const pid = isStopped ? null : findPid();
    isStopped = true;
    if (pid !== null) spawnSync("kill", ["-9", String(pid)]);
  };
  site.atEnd(async () => stop());
  return stop;
}

/** Runs `init` or `join` in a new folder that has these files. */
export async function setUpServer(t: TestContext, words: readonly string[], files = {}) {
  const site = createSite(t, {});
  rmSync(site.configFile);
  for (const [name, text] of Object.entries<string>(files)) site.write(name, text);
  chmodSync(site.folder, 0o755);
  stopAtEnd(site, () => findServerPid(site.path("state")));

  // Root would get the paths of the system.
  const setup = runAzimuth(site, [...words, "--config", site.configFile]);
  assert.equal(await setup.ended, 0, setup.stdout() + setup.stderr());

  const run = async (line: string): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...splitCommand(line));
    assert.equal(code, 0, `${line}\n${out}${err}`);
    return out;
  };
  const read = async (path: string) =>
    (await httpRequest(`http://localhost/api/v1/${path}`, "GET", site.socket)).body;
  return { site, run, read };
}

export async function startTutorial(t: TestContext) {
  const page = readPage("docs/tutorial.md");
  const quote = (start: string): string => new RegExp(`\\$ (azimuth ${start} .*)`).exec(page)![1]!;

  const init = [...splitCommand(quote("init")), "--name", "ns1", "--address", NS1];
  const ns1 = await setUpServer(t, init);
  const frankfurt = await startWebServer(ns1.site, "frankfurt", FRANKFURT);
  const washington = await startWebServer(ns1.site, "washington", WASHINGTON);
  await ns1.run(quote("zone add"));
  await ns1.run(quote("steer add"));
  return { ...ns1, frankfurt, washington };
}

/** Sets up an nginx web server for one POP, which a test can restart with other directives. */
async function startWebServer(site: Site, name: string, address: string) {
  const folder = site.path(name);
  const { certificate, key } = newCertificate();
  mkdirSync(folder);
  const write = (file: string, text: string): void => writeFileSync(`${folder}/${file}`, text);
  write("web.pem", certificate + key);
  write("health", "");
  write("ping", "");

  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((kind) => `${kind}_temp_path ${folder}/${kind};`)
    .join(" ");
  const isContainer = address === WASHINGTON;
  const host = isContainer ? "*" : address;
  let stop = async (): Promise<void> => {};
  site.atEnd(() => stop());

  /** Starts nginx anew with these directives. One process, so that nothing is left over. */
  const serve = async (server = "", http = "access_log off;"): Promise<void> => {
    await stop();
    write(
      "nginx.conf",
      `daemon off; master_process off; pid ${folder}/pid; error_log stderr crit;
events {}
http {
  ${temporary} ${http}
  server {
    listen ${host}:80; listen ${host}:443 ssl; root ${folder};
    ssl_certificate web.pem; ssl_certificate_key web.pem;
    ${server}
  }
}`,
    );
    const nginx = [findDaemon("nginx")!, "-e", "stderr", "-c", `${folder}/nginx.conf`];
    const [program, ...words] = pid === null ? nginx : ["nsenter", "-n", "-t", `${pid}`, ...nginx];
    const child = spawn(program!, words, { stdio: ["ignore", "ignore", "inherit"] });
    const ended = once(child, "exit");
    stop = async () => {
      child.kill("SIGKILL");
      await ended;
    };
    await until("nginx listens", async () => {
      const socket = connect(443, address);
      await once(socket, "connect");
      return socket.destroy();
    });
  };

  const pid = isContainer ? await createContainer(site) : null;
  await serve();
  return { folder, pid, serve, write };
}

/** Returns the id of a process in it. */
async function createContainer(site: Site): Promise<number> {
  const holder = spawn("unshare", ["--net", "sh", "-c", "echo ready; exec cat"]);
  site.atEnd(async () => void holder.kill());
  await once(holder.stdout, "data");

  const outside = `ip link add host type veth peer name eth0 netns ${holder.pid}
ip address add 198.51.100.1/24 dev host
ip link set host up`;
  const inside = `ip link set lo up
ip address add ${WASHINGTON}/24 dev eth0
ip link set eth0 up
ip route add default via 198.51.100.1`;
  execFileSync("sh", ["-ec", outside]);
  execFileSync("nsenter", ["-n", "-t", `${holder.pid}`, "sh", "-ec", inside]);
  return holder.pid!;
}
