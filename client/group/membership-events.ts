// shell: reports what happens to a group member: to `onEvent` and `onActivity`, and in the log.
import type { Log } from "../../base/ports/log.ts";
import type { ConsumerSettings } from "../consumer/consumer-options.ts";
import { emitEvent } from "../events.ts";
import type { MemberIdentity, MembershipEvents } from "./membership.ts";

interface MembershipEventsDeps {
  readonly log: Log;
  readonly settings: ConsumerSettings;
  readonly groupId: string;
  readonly identity: () => MemberIdentity;
  readonly onJoined: () => void;
}

export function membershipEvents(deps: MembershipEventsDeps): MembershipEvents {
  const { log, settings, groupId, identity, onJoined } = deps;
  return {
    joined: (how) => {
      const { memberId, generationOrMemberEpoch, protocol } = identity();
      if (protocol === null) return;
      onJoined();
      const facts = { groupId, memberId, generationOrMemberEpoch, protocol, ...how };
      emitEvent(settings.onEvent, { kind: "groupJoined", ...facts });
      log.info(facts, "joined the group");
    },
    rejoining: (reason) => {
      emitEvent(settings.onEvent, { kind: "groupRejoining", groupId, memberId: identity().memberId, reason });
    },
    confirmed: () => {
      const { memberId, generationOrMemberEpoch } = identity();
      emitEvent(settings.onActivity, { kind: "heartbeat", memberId, generationOrMemberEpoch });
    },
    left: (reason) => {
      emitEvent(settings.onEvent, { kind: "groupLeft", groupId, reason });
      log.info({ group: groupId, reason }, "left the group");
    },
  };
}
