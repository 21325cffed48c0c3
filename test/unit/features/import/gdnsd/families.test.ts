// SPDX-License-Identifier: Apache-2.0
/** Datacenters with both address families. The expected answers are those of gdnsd 3.8. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { stringify } from "yaml";
import { compileAll } from "../../../../../src/reconciler/offline/compiled.ts";
import { createIsolatedKernel } from "../../../../../src/reconciler/service-host/explainer.ts";
import { createSelector } from "../../../../../src/serving/answer/select.ts";
import { currentRoot } from "../../../../../src/serving/table/publish.ts";
import { createFolder } from "../../../../support/control.ts";
import { convertGdnsd } from "../../../../support/migration/gdnsd.ts";

const Y = "addrs_v4 => [ 192.0.2.2 ], addrs_v6 => [ 2001:db8::2 ]";

/** The pools that answer A and AAAA while the probes of these addresses fail, and the notes. */
function served(t: TestContext, x: string, down: readonly string[] = []) {
  const config = `service_types => { t => { plugin => tcp_connect, port => 80 }
    other => { plugin => tcp_connect, port => 81 } }
  plugins => { metafo => { resources => { r => { datacenters => [ x, y ], service_types => t,
    dcmap => { x => { ${x} }, y => { ${Y} } } } } } }`;
  const { made, notes } = convertGdnsd(t, config, "r DYNA metafo!r\n");
  const { compiled } = compileAll(createFolder(t).write("azimuth.yaml", stringify(made)));
  const { memory, core, feed } = compiled!;
  for (let now = 1; now <= 30; now += 1) {
    const outcomes = core.targets.targets.map(({ key, address }) => {
      return { key, passed: !down.includes(address), rttMs: 1, reason: "", at: now };
    });
    feed({ kind: "probe-reported", now, outcomes });
  }
  feed({ kind: "tick", now: 1000 });
  const kernel = createIsolatedKernel(memory, 1232);
  kernel.root = currentRoot(memory.control);
  const select = createSelector(kernel);
  const places = ["A", "AAAA"].map((type) => {
    const [id] = select("r.a.example.", type, null)!.endpoints;
    return id === undefined ? null : core.endpoints.endpoints[core.endpoints.at.get(id)!]!.pop.id;
  });
  return { places, output: notes.join("\n") };
}

test("a datacenter that fails in one family fails over in both", (t) => {
  const x = "addrs_v4 => [ 192.0.2.1 ], addrs_v6 => [ 2001:db8::1 ]";
  assert.deepEqual(served(t, x).places, ["x", "x"]);
  const { places, output } = served(t, x, ["2001:db8::1"]);
  assert.deepEqual(places, ["y", "y"]);
  assert.match(
    output,
    /no other datacenter has both up, Azimuth answers with the addresses that are up/,
  );
});

test("a datacenter without IPv6 gives no IPv6 address", (t) => {
  assert.deepEqual(served(t, "addrs_v4 => [ 192.0.2.1 ]").places, ["x", null]);
});

test("families with different service types both have addresses, and a note", (t) => {
  const x = "addrs_v4 => [ 192.0.2.1 ], addrs_v6 => { service_types => other, a => 2001:db8::1 }";
  const { places, output } = served(t, x);
  assert.deepEqual(places, ["x", "x"]);
  assert.match(output, /IPv4 and IPv6 fail over separately/);
});

test("a threshold for each family gets a note", (t) => {
  const x = "addrs_v4 => [ 192.0.2.1 ], addrs_v6 => [ 2001:db8::1, 2001:db8::3, 2001:db8::4 ]";
  assert.match(served(t, x).output, /gdnsd applies up_thresh of r-x to each address family/);
});
