// SPDX-License-Identifier: Apache-2.0
/** The present program on a copy of a sample, as its operator sees it. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { parse as parseYaml } from "yaml";
import { makeSelfSigned } from "../../../src/runtime/net/self-signed.ts";
import { httpRequest, runAzimuth, type TestProcess, until, untilPasses } from "../daemon.ts";
import { bearer } from "../tokens.ts";
import { runVerb } from "../verbs.ts";
import { skip } from "./namespace.ts";
import { completeSample, copySample, deriveSecret, SAMPLES } from "./samples.ts";

/** Where the samples of 0.6.0 were made. */
const ROOT = "/srv/azimuth";

const running = new Set<Server>();

/** A test that begins with an empty folder and free ports. If it fails, it shows the logs. */
export function testSample(title: string, body: () => Promise<void>): void {
  test(title, { skip }, async (t) => {
    try {
      await body();
    } catch (error) {
      for (const server of running) t.diagnostic(`${server.folder}:\n${server.readLog()}`);
      throw error;
    } finally {
      for (const server of running) await server.stop("SIGKILL");
      rmSync(ROOT, { recursive: true, force: true });
    }
  });
}

export function openSample(sample: string): Server {
  const server = new Server(basename(sample));
  copySample(sample, server.folder);
  return server;
}

export async function restoreSample(backup: string): Promise<Server> {
  const server = new Server("restored");
  await server.run(`restore ${join(SAMPLES, backup)} -c azimuth.yaml`);
  completeSample(server.folder);
  return server;
}

export class Server {
  readonly folder: string;
  dns = { host: "", port: 0 };
  #api = "";
  #process: TestProcess | undefined;

  constructor(name: string) {
    this.folder = join(ROOT, name);
    mkdirSync(this.folder, { recursive: true });
  }

  path = (name: string): string => join(this.folder, name);
  read = (name: string): string => readFileSync(this.path(name), "utf8");
  remove = (name: string): void => rmSync(this.path(name), { recursive: true });
  readLog = (): string => this.#process!.stderr();

  write(name: string, text: string): void {
    mkdirSync(dirname(this.path(name)), { recursive: true });
    writeFileSync(this.path(name), text, { mode: 0o600 });
  }

  edit(name: string, from: string | RegExp, to: string): void {
    const text = this.read(name);
    assert.notEqual(text.replace(from, to), text, `${name} has no ${from}`);
    this.write(name, text.replace(from, to));
  }

  /** For the clusters whose operator makes the certificates. */
  writeCertificate(): void {
    const { certificate, key } = makeSelfSigned(["ns1"]);
    this.write("ns1.pem", certificate);
    this.write("ns1.key", key);
  }

  /** Waits until it listens. By then it serves the saved table, if there is one. */
  async start(): Promise<this> {
    const { node } = parseYaml(this.read("azimuth.yaml"));
    const [host, port] = node.listen[0].split(":");
    this.dns = { host, port: Number(port) };
    this.#api = `http://${node.api}`;

    // `stop` ends the process.
    const site = { folder: this.folder, atEnd: () => {} };
    const { child } = (this.#process = runAzimuth(site, ["serve", this.path("azimuth.yaml")]));
    running.add(this);
    await until("it listens", async () => {
      return child.exitCode !== null || (await this.api("/api/v1/status")).status === 200;
    });
    assert.equal(child.exitCode, null);
    return this;
  }

  async untilLive(): Promise<this> {
    await until("no zone comes from the saved table", async () => {
      const { source, ready } = (await this.api("/api/v1/status")).body;
      return source === "live" && ready.ok && !/still being compiled/.test(ready.warnings.join());
    });
    return this;
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    this.#process!.child.kill(signal);
    await this.#process!.ended;
    running.delete(this);
  }

  api(path: string) {
    return httpRequest(`http://localhost${path}`, "GET", this.path("state/control.sock"));
  }

  /** The status of a request for the records of a zone. */
  async tryToken(name: string, zone: string): Promise<number> {
    const token = `azimuth_${deriveSecret(name).toString("base64url")}`;
    const headers = { ...bearer(token), connection: "close" };
    const reply = await fetch(`${this.#api}/api/v1/zones/${zone}/records`, { headers });
    await reply.text();
    return reply.status;
  }

  tryCommand(line: string) {
    return runVerb(this, ...line.split(" "));
  }

  /** The output of a command that must succeed. */
  async run(line: string): Promise<string> {
    const { code, out, err } = await this.tryCommand(line);
    assert.equal(code, 0, `${line}: ${out}${err}`);
    return out;
  }

  /** A cluster refuses changes until it has a leader. */
  async untilChanged(line: string): Promise<void> {
    await untilPasses(`it accepts ${line}`, () => this.run(line));
  }
}
