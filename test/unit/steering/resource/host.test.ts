// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { asciiAuthority, asciiHost } from "../../../../src/steering/resource/host.ts";

test("a name is ASCII in lower case, without its final dot", () => {
  const forms = {
    "WWW.Example.org.": "www.example.org",
    "Bücher.example": "xn--bcher-kva.example",
    "bücher。example。": "xn--bcher-kva.example",
    "_sip.a_b.example": "_sip.a_b.example",
    // Not IPv4 addresses, as the URL parser has it.
    "10": "10",
    "backend.1": "backend.1",
    "192.0.2.1": "192.0.2.1",
  };
  for (const [text, form] of Object.entries(forms)) assert.equal(asciiHost(text), form, text);
});

test("an invalid host is rejected", () => {
  const label = "ü".repeat(63);
  for (const text of [
    "",
    ".",
    "a..b",
    "a b",
    "a ",
    "a/b",
    "a?",
    "a%2eb",
    "u@a",
    "a:1",
    "\u0663.b",
    label,
  ]) {
    assert.equal(asciiHost(text), null, text);
  }
});

test("a port is kept, and IPv6 addresses have brackets", () => {
  const forms = {
    "a.example.:8443": "a.example:8443",
    "192.0.2.1:80": "192.0.2.1:80",
    "2001:db8::1": "[2001:db8::1]",
    "[2001:db8::1]": "[2001:db8::1]",
    "[2001:db8::1]:80": "[2001:db8::1]:80",
  };
  for (const [text, form] of Object.entries(forms)) assert.equal(asciiAuthority(text), form, text);
  for (const text of ["", "a:", "a:b", "a:65536", ":80", "[a]", "[192.0.2.1]", "2001:db8::1::"]) {
    assert.equal(asciiAuthority(text), null, text);
  }
});
