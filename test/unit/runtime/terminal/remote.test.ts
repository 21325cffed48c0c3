// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseRemote, type RemoteOptions } from "../../../../src/runtime/terminal/remote.ts";

const url = "https://ns1.example.org:8443";
const choose = (options: RemoteOptions, environment: Record<string, string> = {}) =>
  chooseRemote({ environment, folder: "/home/ops" }, options);

test("a server is named by options, or by the environment", () => {
  assert.equal(choose({}), null);
  assert.deepEqual(choose({ server: url, tokenFile: "token", ca: "/etc/ca.pem" }), {
    url,
    tokenFile: "/home/ops/token",
    ca: "/etc/ca.pem",
  });
  const environment = { AZIMUTH_SERVER: url, AZIMUTH_TOKEN_FILE: "t", AZIMUTH_CA: "" };
  assert.deepEqual(choose({}, environment), { url, tokenFile: "/home/ops/t", ca: "" });
  const other = "https://ns2.example.org";
  assert.deepEqual(choose({ server: other, tokenFile: "u" }, environment), {
    url: other,
    tokenFile: "/home/ops/u",
    ca: "",
  });
});

test("options for the local machine take precedence over the environment", () => {
  const environment = { AZIMUTH_SERVER: url };
  assert.equal(choose({ socket: "control.sock" }, environment), null);
  assert.equal(choose({ config: "azimuth.yaml" }, environment), null);
  assert.match(JSON.stringify(choose({ server: url, socket: "s" })), /--socket is not allowed/);
  assert.match(JSON.stringify(choose({ server: url, config: "c" })), /--config is not allowed/);
  assert.match(JSON.stringify(choose({ tokenFile: "t" })), /--token-file needs --server/);
  assert.match(JSON.stringify(choose({ ca: "t" })), /--ca needs --server/);
});

test("a token is never sent where others can read it", () => {
  assert.match(JSON.stringify(choose({ server: "http://ns1.example.org" })), /use https/);
  for (const host of ["localhost", "127.0.0.1", "[::1]"]) {
    assert.ok("url" in choose({ server: `http://${host}:8443` })!, host);
  }
  for (const wrong of ["ns1.example.org", "ftp://a", "https://u:p@a", "https://a/?b", ""]) {
    assert.match(JSON.stringify(choose({ server: wrong })), /is not a server: write it as/, wrong);
  }
});
