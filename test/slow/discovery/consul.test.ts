// SPDX-License-Identifier: Apache-2.0
/** Endpoints from a real Consul, through a whole server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { watchConsul } from "../../../src/runtime/sources/consul.ts";
import { skipWithout, startConsul, steerTo } from "../../support/peers/orchestrators.ts";
import { consulLookup, newFolder, record } from "../../support/steering/sources.ts";

const READ_NODES = 'node_prefix "" { policy = "read" }';
const READ_SERVICE = 'service "web" { policy = "read" }';

test("a pool follows a service in Consul", { skip: skipWithout("consul") }, async (t) => {
  const consul = await startConsul(t);
  const newToken = async (Name: string, Rules: string): Promise<string> => {
    await consul.api("PUT", "acl/policy", { Name, Rules });
    const token = await consul.api("PUT", "acl/token", { Policies: [{ Name }] });
    return (token as { SecretID: string }).SecretID;
  };
  const register = (n: number, Status = "passing", more = {}) =>
    consul.api("PUT", "catalog/register", {
      ...{ Node: `n${n}`, Address: `192.0.2.${n}`, NodeMeta: { site: "fra" } },
      TaggedAddresses: { wan: `192.0.2.${100 + n}` },
      Service: { Service: "web", Port: 80, Tags: ["edge"], ...more },
      Check: { CheckID: "up", Name: "up", ServiceID: "web", Status },
    });
  const token = await newToken("dns", `${READ_NODES}\n${READ_SERVICE}`);
  await register(1);
  await register(9, "passing", { Tags: ["origin"] });
  const common = { address: consul.url, service: "web", tokenFile: "token", waitSecs: 2 };
  const { site, answers, timed, says } = await steerTo(
    t,
    {
      lan: { consul: { ...common, tags: ["edge"] }, labels: { pop: "node:site" } },
      wan: {
        consul: { ...common, taggedAddress: "wan", onlyPassing: true, datacenter: "dc1" },
        pop: "iad",
      },
    },
    { lan: ["lan"], wan: ["wan"] },
    { token },
  );

  await t.test("instances are added, become unhealthy and are removed", async () => {
    await answers("lan", [1]);
    await answers("wan", [101, 109]);
    await timed("a new instance", () => register(2), "lan", [1, 2]);
    await timed("a critical check", () => register(2, "critical"), "lan", [1]);
    await timed("a warning", () => register(2, "warning"), "lan", [1, 2]);
    await answers("wan", [101, 109]);
    await timed(
      "a removed node",
      () => consul.api("PUT", "catalog/deregister", { Node: "n2" }),
      "lan",
      [1],
    );
  });

  await t.test("maintenance drains; meta, filters and weights are read", async (t) => {
    const tokenFile = newFolder(t)("token", token);
    const seen = record(
      t,
      watchConsul,
      consulLookup(consul.url, { tokenFile, filter: "Service.Meta.pop == iad" }),
    );
    await seen.has();
    const service = {
      Name: "web",
      Address: "192.0.2.3",
      Meta: { pop: "iad" },
      Weights: { Passing: 7, Warning: 1 },
    };
    await consul.api("PUT", "agent/service/register", service);
    await seen.has("web.main");
    assert.deepEqual(seen.targets.get("web.main")!.labels, { pop: "iad", weight: "7" });
    await consul.api("PUT", "agent/service/maintenance/web?enable=true");
    await seen.until(() => seen.targets.get("web.main")!.phase);
    await consul.api("PUT", "agent/service/deregister/web");
    await seen.has();
    const elsewhere = record(
      t,
      watchConsul,
      consulLookup(consul.url, { tokenFile, datacenter: "none" }),
    );
    await elsewhere.fails(/status 500 \(No path to datacenter\)/);
  });

  await t.test("an unknown token, or one that lacks a right, removes no endpoint", async () => {
    for (const [name, rules] of [
      ["nodes", READ_NODES],
      ["service", READ_SERVICE],
    ] as const) {
      site.replace("token", token);
      await says("lan", /^(?!.*failing)/);
      site.replace("token", await newToken(name, rules));
      await says("lan", /ACLs may hide all instances/);
      await answers("lan", [1]);
    }
    site.replace("token", "00000000-0000-0000-0000-000000000002");
    await says("lan", /status 403 \(.*ACL not found\)/);
    await register(4);
    site.replace("token", token);
    await answers("lan", [1, 4]);
  });

  await t.test("the watch resumes after a restart", async () => {
    await consul.kill();
    await says("lan", /connection refused/);
    await answers("lan", [1, 4]);
    await consul.start();
    await timed("an instance after a restart", () => register(5), "lan", [1, 4, 5]);
  });

  await t.test("the watch resumes after Consul restarts with a lower index", async () => {
    await consul.kill();
    consul.wipe();
    await consul.start();
    await register(1);
    await register(6);
    site.replace("token", await newToken("dns", `${READ_NODES}\n${READ_SERVICE}`));
    await answers("lan", [1, 6]);
    await timed("an instance after the loss of all data", () => register(7), "lan", [1, 6, 7]);
  });
});
