// SPDX-License-Identifier: Apache-2.0
/**
 * Plays the scenes of replay-scenes.ts to a server. Run as a program, it plays them to the last
 * release, and records what that has answered.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { rcodeText, Type } from "../../../src/dns/protocol/iana.ts";
import type { ResourceRecord } from "../../../src/dns/protocol/message.ts";
import { recordToText } from "../../../src/dns/protocol/text.ts";
import { createSite, httpRequest, type Site, until } from "../daemon.ts";
import { askUdp } from "../daemon-client.ts";
import { earlierProgram, LAST_COMMIT, startEarlier } from "./earlier-version.ts";
import { SCENES, type Scene } from "./replay-scenes.ts";

interface Result {
  /** Of the request, if the step has one. */
  readonly status?: number;
  readonly answers: readonly string[];
}

/** Results by scene, then by the title of the step. */
export const RECORDING_FILE = join(import.meta.dirname, "replay-answers.json");

export function siteOf(t: TestContext, { sections, files }: Scene): Site {
  const site = createSite(t, sections);
  for (const [name, text] of Object.entries(files)) site.write(name, text);
  return site;
}

export async function play(
  { steps }: Scene,
  site: Site,
  server: BoundAddress,
): Promise<Record<string, Result>> {
  const api = (path: string, method = "GET", body?: object) =>
    httpRequest(`http://localhost${path}`, method, site.socket, body);
  await until("it is ready", async () => (await api("/readyz")).status === 200);
  await until("it steers", async () => /^NOERROR/.test(await answerTo(server, "www.a.test A")));
  const results: Record<string, Result> = {};
  for (const { title, request, questions } of steps) {
    const reply = request && (await api(request.path, request.method, request.body));
    const answers = await Promise.all(questions.map((one) => answerTo(server, one)));
    results[title] = { ...(reply && { status: reply.status }), answers };
  }
  return results;
}

/** Without the serial of a negative answer, which depends on how many changes were accepted. */
async function answerTo(server: BoundAddress, question: string): Promise<string> {
  const [name, type, ecs] = question.split(" ") as [string, string, string?];
  const { message } = await askUdp(server, { name, type, ...(ecs && { ecs }) });
  const lines = (records: readonly ResourceRecord[]) =>
    records.map((one) => recordToText(one).replaceAll(/\s+/g, " ")).sort();
  const authorities = message.authorities.filter((one) => one.type !== Type.SOA);
  const head = `${rcodeText(message.rcode)}${message.aa ? " aa" : ""}`;
  return [head, ...lines(message.answers), ...lines(authorities)].join(" | ");
}

if (import.meta.filename === process.argv[1]) {
  test("the answers of the last release are recorded", async (t) => {
    const launcher = earlierProgram(LAST_COMMIT);
    const played = SCENES.map(async (scene) => {
      const site = siteOf(t, scene);
      return [scene.name, await play(scene, site, await startEarlier(launcher, site))];
    });
    const recording = Object.fromEntries(await Promise.all(played));
    writeFileSync(RECORDING_FILE, `${JSON.stringify(recording, null, 1)}\n`);
  });
}
