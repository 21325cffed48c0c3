// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createTlsContextCache } from "../../../../src/runtime/net/authorities.ts";
import {
  type AgentServerOptions,
  createPages,
  openAgentServer,
} from "../../../../src/steering/agent/server.ts";
import type { LoadQuery } from "../../../../src/steering/health/types.ts";
import { startLoadRequests } from "../../../../src/steering/plugins/load-http/run.ts";
import { newCertificate, skipTls as skip } from "../../../support/certificates.ts";
import { target } from "../plugins/servers.ts";

const report = { at: Date.now(), draining: false, load: { cpu: 0.5 }, capacity: { cpu: 1 } };
const plain: AgentServerOptions = {
  ...{ listen: { host: "127.0.0.1", port: 0 }, certificate: "", key: "", clientCa: "" },
};

async function open(
  t: TestContext,
  token: string | null,
  found: typeof report | null = report,
): Promise<string> {
  const pages = createPages(
    () => found,
    () => token,
  );
  const door = await openAgentServer(plain, pages);
  t.after(() => door.close());
  return `http://127.0.0.1:${door.port}`;
}

test("the agent serves only /load and /metrics", async (t) => {
  const url = await open(t, "");
  const statusOf = async (path: string, method = "GET") =>
    (await fetch(url + path, { method })).status;
  assert.deepEqual(await (await fetch(`${url}/load`)).json(), report);
  assert.match(await (await fetch(`${url}/metrics?x=1`)).text(), /azimuth_agent_load/);
  assert.equal(await statusOf("/load", "HEAD"), 200);
  assert.equal(await statusOf("/"), 404);
  assert.equal(await statusOf("/load", "POST"), 405);
  assert.equal((await fetch(`${await open(t, "", null)}/load`)).status, 503);
});

test("H1: with a token configured, every page requires it", async (t) => {
  const url = await open(t, "secret");
  const statusOf = async (authorization: string, path = "/load") =>
    (await fetch(url + path, { headers: { authorization } })).status;
  assert.equal(await statusOf("Bearer secret"), 200);
  for (const wrong of ["", "Bearer", "Bearer secre", "Bearer secret2", "Basic secret", "secret"]) {
    assert.equal(await statusOf(wrong), 401, wrong);
  }
  assert.equal(await statusOf("Bearer x", "/none"), 401);
  // The file of the token cannot be read yet.
  const shut = await open(t, null);
  for (const authorization of ["", "Bearer ", "Bearer null"]) {
    assert.equal((await fetch(`${shut}/load`, { headers: { authorization } })).status, 401);
  }
});

test("with a CA only its clients are served, and a renewed certificate is used", {
  skip,
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const write = (name: string, text: string) => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const [own, client, other] = ["edge.test", "dns.test", "other.test"].map((name) => {
    const pem = newCertificate(name);
    return {
      certificate: write(`${name}.pem`, pem.certificate),
      key: write(`${name}.key`, pem.key),
    };
  });
  const pages = createPages(
    () => report,
    () => "",
  );
  const door = await openAgentServer({ ...plain, ...own!, clientCa: client!.certificate }, pages);
  t.after(() => door.close());
  const runner = startLoadRequests({ secureContext: createTlsContextCache(), tokenOf: () => "" });
  t.after(() => runner.retain(new Set()));
  const ask = async (identity: Partial<LoadQuery>, ca = own!.certificate, host = "edge.test") => {
    const probe = { kind: "https", method: "GET", path: "/load", host, ca } as const;
    const asked = target(door.port, { ...probe, requestsPerConnection: 1, timeoutMs: 10_000 });
    const query: LoadQuery = {
      ...{ format: "agent", load: "cpu", rate: false, capacity: "", tokenFile: "", ...identity },
    };
    return runner.run({ ...asked, load: query });
  };
  assert.equal((await ask(client!)).figures?.load, 0.5);
  assert.equal((await ask({})).passed, false);
  assert.equal((await ask(other!)).passed, false);

  const renewed = newCertificate("new.test");
  write("edge.test.pem", renewed.certificate);
  write("edge.test.key", renewed.key);
  door.renew();
  const trusted = write("renewed.pem", renewed.certificate);
  assert.equal((await ask(client!, trusted, "new.test")).figures?.load, 0.5);
  write("edge.test.pem", "none");
  assert.throws(() => door.renew());
  assert.throws(() => door.renew(), "it is still unusable");
  assert.equal((await ask(client!, trusted, "new.test")).figures?.load, 0.5);
});
