// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { newCertificate, skipTls as skip } from "../../../support/certificates.ts";
import {
  countryMmdb,
  createSite,
  startTestDaemon,
  until,
  zoneText,
} from "../../../support/daemon.ts";
import { runVerb } from "../../../support/verbs.ts";

const SECRET = Buffer.alloc(32, 7).toString("base64");

test("files that can no longer be used are named until they are mended", { skip }, async (t) => {
  const site = createSite(t, {
    node: {
      tls: { certificate: "cert.pem", key: "key.pem", listen: ["127.0.0.1:0"] },
      cookies: { secretFile: "cookies" },
    },
    keys: { k: { secretFile: "k.key" } },
    pops: { fra: { latitude: 50.11, longitude: 8.68 } },
    pools: { web: { endpoints: { fra1: { pop: "fra", v4: "192.0.2.1" } } } },
    maps: { world: { country: "country.mmdb", granularity: "country", default: "EU" } },
    policies: { nearest: { map: "world", pool: "web" } },
    zones: {
      "example.org": {
        file: "example.org.zone",
        steer: { www: "nearest" },
        allowTransfer: [{ key: "k" }],
      },
    },
  });
  const { certificate, key } = newCertificate();
  const sound: Readonly<Record<string, string | Uint8Array>> = {
    "cert.pem": certificate,
    "k.key": SECRET,
    cookies: "00112233445566778899aabbccddeeff",
    "country.mmdb": countryMmdb({ "44.0.0.0/9": "DE", "2600::/12": "US" }),
  };
  site.write("example.org.zone", zoneText(1));
  site.write("key.pem", key);
  for (const [name, content] of Object.entries(sound)) site.replace(name, content);
  const { api, metrics } = await startTestDaemon(site);
  const warnings = async (): Promise<readonly string[]> => (await api("/readyz")).body.warnings;
  const sample = async (name: string): Promise<number | undefined> =>
    (await metrics()).get(`azimuth_file_refused{file="${site.path(name)}"}`);
  await until("the map is compiled", async () => (await warnings()).length === 0);

  for (const [name, content] of Object.entries(sound)) {
    assert.equal(await sample(name), 0, name);
    for (const harm of ["gone", "garbage"]) {
      if (harm === "gone") rmSync(site.path(name));
      else site.replace(name, "?\n");
      const said = await until(`${name} is ${harm}`, async () => {
        const all = await warnings();
        return all.length > 0 ? all : null;
      });
      assert.equal(said.length, 1, said.join());
      assert.ok(said[0]!.includes(site.path(name)), said[0]);
      assert.equal(await sample(name), 1, name);
      assert.equal((await api("/readyz")).status, 200);
      const status = await runVerb(site, "status", "--socket", site.socket);
      assert.equal(status.code, 0);
      assert.match(status.out, new RegExp(`ready +yes, but .*${name}`));
      site.replace(name, content);
      await until(`${name} is mended`, async () => (await warnings()).length === 0);
      assert.equal(await sample(name), 0, name);
    }
  }
});
