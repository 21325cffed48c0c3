// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import type { ServerResponse } from "node:http";
import { describe, type TestContext, test } from "node:test";
import { watchKubernetes } from "../../../../../src/runtime/sources/kubernetes/source.ts";
import {
  type Handler,
  kubeconfigText,
  kubernetesLookup,
  newFolder,
  record,
  serve,
  slice,
} from "../../../../support/steering/sources.ts";

const page = (items: readonly object[], metadata = {}) =>
  JSON.stringify({ metadata: { resourceVersion: "1", ...metadata }, items });

function line(type: string, object: object, resourceVersion = "2"): string {
  const metadata = { ...(object as { metadata?: object }).metadata, resourceVersion };
  return `${JSON.stringify({ type, object: { ...object, metadata } })}\n`;
}

/** `list` answers lists. Watches stay open, and `watch` gives the next one. */
async function run(t: TestContext, list: Handler, more = {}) {
  const watches: { readonly response: ServerResponse; readonly version: string | null }[] = [];
  const server = await serve(t, (url, response, request) => {
    if (!url.searchParams.has("watch")) return list(url, response, request);
    return watches.push({ response, version: url.searchParams.get("resourceVersion") });
  });
  const kubeconfig = newFolder(t)("config", kubeconfigText({ server }));
  const seen = record(t, watchKubernetes, kubernetesLookup({ kubeconfig, ...more }));
  return { seen, watch: () => seen.until(() => watches.length > 0).then(() => watches.shift()!) };
}

describe("Kubernetes", { concurrency: true }, () => {
  test("K1: a list takes effect with its last page, and restarts if that has expired", async (t) => {
    let lists = 0;
    const { seen } = await run(t, ({ searchParams }, response) => {
      if (searchParams.get("continue") !== "next") {
        lists += 1;
        return response.end(
          page([slice("s1", { [`a${lists}`]: "192.0.2.1" })], { continue: "next" }),
        );
      }
      return response
        .writeHead(lists === 1 ? 410 : 200)
        .end(page([slice("s2", { b: "192.0.2.2" })]));
    });
    await seen.has("a2", "b");
    assert.deepEqual(seen.history, ["a2 b"]);
  });

  test("K2: a watch resumes from its bookmark, and a 410 event or status causes a new list", async (t) => {
    let lists = 0;
    const { seen, watch } = await run(t, (_url, response) => {
      lists += 1;
      response.end(page([slice("s", { a: "192.0.2.1" })], { resourceVersion: `list${lists}` }));
    });
    const first = (await watch()).response;
    first.write(`${line("BOOKMARK", {}, "9")}{"type":"ADD`, () => first.socket!.end());
    const second = await watch();
    second.response.end(line("BOOKMARK", {}) + line("ERROR", { kind: "Status", code: 410 }));
    const third = await watch();
    third.response.writeHead(410).end();
    assert.deepEqual(
      [second.version, third.version, (await watch()).version],
      ["9", "list2", "list3"],
    );
    assert.deepEqual(seen.history, ["a"]);
  });

  test("K3, S2: a refused watch names the missing permission, and fails until a watch starts", async (t) => {
    const { seen, watch } = await run(t, (_url, response) =>
      response.end(page([slice("s", { a: "192.0.2.1" })])),
    );
    (await watch()).response
      .writeHead(403)
      .end(JSON.stringify({ message: 'User "dns" cannot watch' }));
    await seen.fails(
      /dns needs permission to watch endpointslices.discovery.k8s.io in the namespace edge/,
    );
    const { response } = await watch();
    assert.notEqual(seen.failure, null);
    response.flushHeaders();
    await seen.has("a");
  });

  test("S3: an endpoint that moves between slices stays, and a deleted one is removed", async (t) => {
    const { seen, watch } = await run(t, (_url, response) =>
      response.end(page([slice("s1", { a: "192.0.2.1", b: "192.0.2.2" })])),
    );
    const { response } = await watch();
    await seen.has("a", "b");
    response.write(line("MODIFIED", slice("s1", { c: "192.0.2.3" })));
    await seen.until(() => seen.targets.has("c"));
    assert.equal(seen.history[1], "a b c");
    response.write(line("ADDED", slice("s2", { a: "192.0.2.1" })));
    await seen.has("a", "c");
  });

  test("S1: nothing is reported while the labels of Pods are unknown", async (t) => {
    let isAllowed = false;
    const pod = { metadata: { name: "a", namespace: "edge", annotations: { w: "7" } } };
    const list: Handler = ({ pathname }, response) => {
      if (!pathname.endsWith("/pods")) return response.end(page([slice("s", { a: "192.0.2.1" })]));
      return response.writeHead(isAllowed ? 200 : 403).end(page([pod]));
    };
    const { seen } = await run(t, list, { labels: ["pod:w"] });
    await seen.fails(/needs permission to list pods in the namespace edge/);
    assert.equal(seen.targets.size, 0);
    isAllowed = true;
    await seen.until(() => seen.targets.has("a"));
    assert.deepEqual(seen.targets.get("a")!.labels, { "pod:w": "7" });
  });
});

test("balancers are served without the right to read slices, with a warning", async (t) => {
  const status = { loadBalancer: { ingress: [{ ip: "192.0.2.1" }] } };
  const service = {
    metadata: { name: "cache", namespace: "edge" },
    spec: { type: "LoadBalancer", selector: { app: "cache" } },
    status,
  };
  const list: Handler = ({ pathname }, response) =>
    response.writeHead(pathname.endsWith("/services") ? 200 : 403).end(page([service]));
  const { seen } = await run(t, list, { role: "loadBalancers" });
  await seen.has("cache.192.0.2.1");
  assert.equal(seen.targets.get("cache.192.0.2.1")!.phase, undefined);
  assert.match(seen.warning!, /not checked: .* needs permission to list endpointslices/);
});

test("a balancer with a selector is not ready before it has a slice", async (t) => {
  const service = (name: string, spec: object) => ({
    metadata: { name, namespace: "edge" },
    spec: { type: "LoadBalancer", ...spec },
    status: { loadBalancer: { ingress: [{ hostname: `${name}.example` }] } },
  });
  const services = [service("new", { selector: { app: "new" } }), service("manual", {})];
  const list: Handler = ({ pathname }, response) =>
    response.end(page(pathname.endsWith("/services") ? services : []));
  const { seen } = await run(t, list, { role: "loadBalancers" });
  await seen.until(() => seen.targets.size === 2);
  assert.deepEqual(
    [...seen.targets.values()].map(({ phase }) => phase),
    ["failing", undefined],
  );
});
