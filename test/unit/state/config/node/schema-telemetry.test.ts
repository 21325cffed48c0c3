// SPDX-License-Identifier: Apache-2.0
import { test } from "node:test";
import { expectMarked } from "../../../../support/marked-config.ts";

test("dnstap goes to one receiver, which needs a complete address", () => {
  const dnstap = (text: string) => expectMarked(`node: { dnstap: ${text} }`);
  dnstap("{ address: '[2001:db8::1]:6000', sample: 1 }");
  dnstap("{ address: <CONFIG_LISTEN>'*:6000' }");
  dnstap("{ address: <CONFIG_LISTEN>'127.0.0.1:0' }");
  dnstap("<CONFIG_KEYS_EXCLUSIVE>{ socket: tap, address: '192.0.2.1:6000' }");
});

test("a webhook needs an HTTP or HTTPS URL without a password", () => {
  const webhook = (text: string) => expectMarked(`node: { webhooks: { a: ${text} } }`);
  webhook("{ url: 'https://ops.example.org/in?team=dns' }");
  webhook("{ url: <CONFIG_VALUE>ops.example.org }");
  webhook("{ url: <CONFIG_VALUE>'ftp://ops.example.org/' }");
  webhook("{ url: <CONFIG_VALUE>'https://me:secret@ops.example.org/' }");
});
