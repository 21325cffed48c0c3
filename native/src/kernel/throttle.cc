// SPDX-License-Identifier: Apache-2.0
//
// Applies the rate limits of limit.cc to a request and to its answer, and decides what a client
// over a limit gets: a truncated answer, an error, or nothing. Answers are counted by class (a
// class_ constant such as denial, not the DNS class) and by subject, the name that they are about.
// An answer has "slipped" if it is sent without its records. Twin of
// src/serving/answer/throttle.ts.
#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

bool is_off(uint8_t mode) noexcept { return mode == static_cast<uint8_t>(LimitMode::Off); }

// Whether the client has proved its address with a valid server cookie.
bool has_valid_cookie(const Kernel& k) noexcept {
  return has(k.slot->flags, SlotFlag::ValidCookie);
}

// The class_ constant that the answer is counted under.
uint32_t class_of(const Kernel& k) noexcept {
  const Writer& out = k.out;
  if (k.question->class_ != class_in) return class_error;
  if (out.rcode == rcode_nxdomain) return class_denial;
  if (out.rcode != rcode_noerror) return class_error;
  // With records, or truncated: the class that `note_subject` has noted. Of the rest, one without
  // an authority section is an error, one without AA a referral, and one with AA is NODATA.
  if (out.answers != 0 || out.truncated != 0) return k.about.kind;
  if (out.authorities == 0) return class_error;
  return out.aa == 0 ? class_referral : class_denial;
}

// The hash of the name that an answer of this class is about.
uint32_t subject_of(const Kernel& k, uint32_t kind) noexcept {
  if (kind == class_error) return 0;
  return kind == class_denial ? k.about.apex : k.about.name;
}

void slip_answer(Kernel& k) noexcept {
  k.count(offsetof(Counters, limited_slipped));
  clear(k.out, k.question->end);
  k.out.aa = 0;
  k.out.truncated = 0;
  k.out.rcode = rcode_noerror;
  k.picked.scope = 0;
  k.opt.error = ExtendedError::none;
}

}  // namespace

// Notes the subject of the answer while `k.name` is still the queried name, which aliases
// overwrite. An answer synthesized from a wildcard or a DNAME is counted for the source, however
// the chain ends.
void note_subject(Kernel& k, Lookup result) noexcept {
  const NameScratch& name = *k.name;
  const bool is_synthesized = k.found.synthesized != 0 || result == Lookup::subtree_alias;
  k.about.kind = is_synthesized               ? class_wildcard
                 : result == Lookup::referral ? class_referral
                                              : class_positive;
  // The name itself, its closest encloser, the owner of the DNAME, or the cut.
  k.about.name = name.hash[k.found.label];
  k.about.apex = name.hash[name.label_count - k.found.apex_labels];
}

// Returns true if the request is over the limit of its address or network. Then the RCODE or TC is
// already set, and no lookup follows.
bool throttle_request(Kernel& k) noexcept {
  // A default subject, in case no lookup follows and `note_subject` is not called.
  k.about.kind = class_positive;
  k.about.name = k.name->hash[0];
  if (is_off(k.settings.request_mode) || has_valid_cookie(k)) return false;
  if (limit_request(k) == Limit::pass) return false;

  k.count(offsetof(Counters, limited_slipped));
  switch (static_cast<RequestAction>(k.settings.request_action)) {
    case RequestAction::Refuse:
      k.out.rcode = rcode_refused;
      break;
    case RequestAction::Servfail:
      k.out.rcode = rcode_servfail;
      break;
    default:
      k.out.truncated = 1;
  }
  return true;
}

// Checks the finished answer against the rate limit. Returns false to drop it. Over the limit, one
// answer in `slip` is sent without its records, which may change `verdict`.
bool throttle_answer(Kernel& k, Verdict& verdict) noexcept {
  if (is_off(k.settings.answer_mode) || has_valid_cookie(k)) return true;

  const uint32_t kind = class_of(k);
  if (limit_answer(k, kind, subject_of(k, kind)) == Limit::pass) return true;

  const uint32_t slip = k.settings.slip;
  if (slip == 0 || k.slot->random % slip != 0) {
    k.count(offsetof(Counters, dropped_limited));
    return false;
  }

  slip_answer(k);

  // A client that sent a cookie can retry over UDP with the new one. Any other must use TCP.
  if (k.question->edns != 0 && k.opt.cookie != 0) {
    k.out.rcode = rcode_badcookie;
    verdict = Verdict::Badcookie;
    return true;
  }
  k.out.truncated = 1;
  return true;
}

void throttle_large(Kernel& k) noexcept {
  if (has_valid_cookie(k) || limit_large(k) == Limit::pass) [[likely]]
    return;

  slip_answer(k);
  k.out.truncated = 1;
}

}  // namespace azimuth
