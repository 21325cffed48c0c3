// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { explainConfig } from "../../../../src/reconciler/offline/explain-config.ts";
import { CONFIG, createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";

test("a CNAME into another zone is explained with its own zone, and its target's steering", async (t) => {
  const { write } = createFolder(t);
  write("plain.example.zone", zoneText(2, "shop CNAME www.example.org.", "a CNAME a.example.org."));
  const config = write("azimuth.yaml", CONFIG);
  const explain = async (name: string, more: object) => {
    const query = { name, type: "A", client: "", subnet: "", transport: "udp", ...more } as const;
    const told = await explainConfig(config, query);
    assert.ok("steering" in told, JSON.stringify(told));
    return told;
  };

  for (const client of [{ client: "44.1.2.3" }, { subnet: "44.1.2.3/24" }, { region: "US" }]) {
    const { zone, serial, steering, replyText, subnet, answers } = await explain(
      "shop.plain.example",
      client,
    );
    assert.deepEqual([zone, serial, steering?.region], ["plain.example.", 2, "NA/US"]);
    assert.deepEqual(answers, ["www.example.org.", "198.51.100.1"]);
    assert.match(replyText, /CNAME\s+www\.example\.org\..*198\.51\.100\.1/s);
    assert.equal(/The resolver asks the zone example\.org/.test(replyText), subnet !== "");
  }

  const plain = await explain("a.plain.example", { subnet: "44.1.2.3/24" });
  assert.deepEqual([plain.zone, plain.steering], ["plain.example.", null]);
});
