// SPDX-License-Identifier: Apache-2.0
/** A configuration in JSON or flow style names its state folder to every part of the program. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { createSite, startProcess, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { keysOf } from "../support/dnssec/validate.ts";
import { skipUnlessLong } from "../support/long.ts";
import { runVerb } from "../support/verbs.ts";

const FORMS = {
  JSON: (value: unknown) => JSON.stringify(value, null, 2),
  "flow style": (value: unknown) => stringify(value, { collectionStyle: "flow" }),
};

for (const [form, textOf] of Object.entries(FORMS)) {
  test(`in ${form}: keys are exported, and a start with a typo serves as before`, {
    skip: form !== "JSON" && skipUnlessLong,
  }, async (t) => {
    const site = createSite(t, {
      node: { state: "elsewhere", log: { level: "info" } },
      zones: { "example.org": { file: "zone", dnssec: "on" } },
    });
    const text = textOf(parse(readFileSync(site.configFile, "utf8")));
    site.write("azimuth.yaml", text);
    site.write("zone", zoneText(1, "a A 192.0.2.10"));
    const first = await startProcess(site);
    await until("it is signed", async () => (await keysOf(first.v4, "example.org")).length > 0);
    const { code, out, err } = await runVerb(
      site,
      "dnssec",
      "export",
      "example.org",
      "--private",
      "keys",
    );
    assert.equal(code, 0, err);
    assert.match(out, /Kexample\.org\.\+013\+\d+\.private/);
    first.child.kill("SIGTERM");
    assert.equal(await first.ended, 0);

    site.write("azimuth.yaml", text.replace("zones", "zonse"));
    const { v4 } = await startProcess(site);
    await until("it answers", async () => `${await ask(v4, "a.example.org")}` === "192.0.2.10");
    assert.equal(existsSync(site.path("state")), false);
  });
}
