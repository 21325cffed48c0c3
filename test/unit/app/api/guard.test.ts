// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  isLoopbackAddress,
  refuseForeignPage,
  refuseMisdirected,
} from "../../../../src/app/api/guard.ts";

const statusOf = (method: string, headers: Readonly<Record<string, string>>, at = "127.0.0.1") =>
  refuseForeignPage({ method, headers }, at)?.status ?? null;

test("a local Host is served, and any other is refused as misdirected", () => {
  for (const host of [
    "localhost",
    "LocalHost:8443",
    "localhost.",
    "127.0.0.1:8443",
    "127.1.2.3",
    "[::1]:8443",
  ]) {
    assert.equal(statusOf("GET", { host }), null, host);
  }
  for (const host of [
    "evil.example",
    "evil.example:8443",
    "localhost.evil.example",
    "127.0.0.1.evil.example",
    "192.0.2.1",
    "[2001:db8::1]:8443",
    "",
    "localhost:8443@evil.example",
    "127.0.0.1:x",
  ]) {
    assert.equal(statusOf("GET", { host }), 421, host);
  }
});

test("a request without a Host header is allowed, since no browser sends one", () => {
  assert.equal(statusOf("GET", {}), null);
});

test("cross-origin pages may not change anything", () => {
  const host = "127.0.0.1:8443";
  assert.equal(statusOf("POST", { host }), null);
  assert.equal(statusOf("POST", { host, origin: "http://127.0.0.1:8443" }), null);
  assert.equal(statusOf("POST", { host, origin: "https://127.0.0.1:8443" }), null, "over TLS");
  for (const origin of [
    "http://evil.example",
    "null",
    host,
    `ftp://${host}`,
    "http://127.0.0.1:9000",
    "",
  ]) {
    assert.equal(statusOf("POST", { host, origin }), 403, origin);
  }
  assert.equal(statusOf("GET", { host, origin: "http://evil.example" }), null);
});

test("only an address counts as loopback, not a name", () => {
  for (const text of ["127.0.0.1", "127.255.0.9", "::1", "0:0:0:0:0:0:0:1"]) {
    assert.equal(isLoopbackAddress(text), true, text);
  }
  for (const text of ["localhost", "0.0.0.0", "::", "192.0.2.1", "::2", "", "127.1"]) {
    assert.equal(isLoopbackAddress(text), false, text);
  }
});

test("a request that is meant for another server is misdirected", () => {
  const meant = (path: string) => ({
    method: "GET",
    headers: { "azimuth-socket": encodeURIComponent(path) },
  });
  const own = "/var/lib/büro/control.sock";
  assert.equal(refuseMisdirected(meant(own), own), null);
  assert.equal(refuseMisdirected({ method: "GET", headers: {} }, own), null);
  assert.equal(refuseMisdirected(meant("/srv/control.sock"), own)?.status, 421);
  assert.equal(refuseMisdirected(meant(own), null)?.status, 421);
});
