// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { isAtOrBelow, locationRefusal } from "../../../../src/steering/resource/location.ts";

test("paths from the continent inwards are locations", () => {
  for (const path of ["EU", "EU/DE", "EU/DE/BE", "EU/DE/BE/Berlin"]) {
    assert.equal(locationRefusal(path), null, path);
  }
});

test("a refusal includes a suggestion", () => {
  assert.match(locationRefusal("DE") ?? "", /did you mean EU\/DE\?/);
  assert.match(locationRefusal("eu") ?? "", /did you mean EU\?/);
  assert.match(locationRefusal("EU/US") ?? "", /did you mean NA\/US\?/);
  assert.match(locationRefusal("EU/UK") ?? "", /not an ISO 3166-1 country; did you mean EU\/GB\?/);
  assert.match(locationRefusal("AS/UK/LND") ?? "", /did you mean EU\/GB\/LND\?/);
  assert.match(locationRefusal("EU/gr") ?? "", /in upper case; did you mean EU\/GR\?/);
  assert.match(locationRefusal("UK") ?? "", /after its continent; did you mean EU\/GB\?/);
  assert.match(locationRefusal("EU/ZZ") ?? "", /not an ISO 3166-1 country$/);
  assert.match(locationRefusal("Europe") ?? "", /not a continent/);
  assert.match(locationRefusal("EU/DE/BE/Berlin/Mitte") ?? "", /one to four/);
  assert.match(locationRefusal("EU/DE//Berlin") ?? "", /one to four/);
  assert.notEqual(locationRefusal(""), null);
});

test("a location contains itself and everything below it", () => {
  assert.ok(isAtOrBelow(["EU", "DE"], ["EU"]));
  assert.ok(isAtOrBelow(["EU"], ["EU"]));
  assert.ok(!isAtOrBelow(["EU"], ["EU", "DE"]));
  assert.ok(!isAtOrBelow(["NA", "US"], ["EU"]));
});
