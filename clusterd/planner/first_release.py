"""The pickle field layout of a 0.1.0 daemon, for upgrades from that version.

Frozen. `tests/compat` compares it with a dump written by that version.
"""

FIRST_RELEASE_LAYOUT = """
clusterd.config.diagnostic.Code SYNTAX UNKNOWN_KEY UNKNOWN_RESOURCE UNKNOWN_NODE
    DUPLICATE_KEY BAD_VALUE MISSING_KEY DUPLICATE_NAME BAD_NAME TAB ENCODING TOO_LARGE
    EMPTY UNSUPPORTED_YAML TOO_MANY CLAIMED_TWICE WRONG_KIND ORDER_LOOP COLOCATION_LOOP
    CONTRADICTION SELF_REFERENCE REPEATED_CONSTRAINT NOWHERE REPEATED_OPERATION
    UNKNOWN_OPERATION NO_EFFECT UNKNOWN_AGENT UNKNOWN_PARAMETER MISSING_PARAMETER
    BAD_PARAMETER STANDARD NOT_UNIQUE FENCING CIB_SYNTAX CIB_UNSAFE CIB_ROOT CIB_NEWER
    CIB_ELEMENT CIB_LACKS CIB_REFERENCE CIB_TWIN CIB_VALUE CIB_OBSOLETE
clusterd.config.diagnostic.Diagnostic code message file span severity excerpt hint
clusterd.config.diagnostic.Severity ERROR WARNING
clusterd.config.diagnostic.Span line column width
clusterd.config.loader.Loaded configuration diagnostics agents places
clusterd.host.planner_frames.LoadRequest number text file metadata installed unusable
clusterd.host.planner_frames.PlanAnswer number result fault
clusterd.host.planner_frames.PlanRequest number state transition
clusterd.model.agent.AgentMetadata name version summary description parameters
    operations
clusterd.model.agent.AgentName standard provider type
clusterd.model.agent.OperationAdvice name timeout interval depth role automatic
    on_target
clusterd.model.agent.Parameter name kind default required unique_group reloadable
    private summary replaces
clusterd.model.attribute.AttributeKind PERMANENT TRANSIENT PRIVATE UTILIZATION CLUSTER
    TICKET NEED
clusterd.model.attribute.NodeAttribute node name kind value author since_wall
clusterd.model.cib.DateExpression operation start end duration spec
clusterd.model.cib.Expression attribute operation value type value_source
clusterd.model.cib.Malformed text line
clusterd.model.cib.OperationExpression name interval
clusterd.model.cib.PortMapping port internal_port range
clusterd.model.cib.ResourceExpression standard provider type
clusterd.model.cib.Rule id boolean_op score score_attribute role conditions line
clusterd.model.cib.StorageMapping source_dir source_dir_root target_dir options
clusterd.model.cluster.ClusterState index configuration version members status
    has_quorum now_wall can_lose_one
clusterd.model.configuration.Configuration cluster_name properties nodes
    resource_defaults resource_default_rules operation_defaults resources constraints
    tags fencing_levels
clusterd.model.configuration.FencingLevel level devices node pattern attribute value
clusterd.model.configuration.HealthStrategy NONE MIGRATE_ON_RED ONLY_GREEN PROGRESSIVE
    CUSTOM
clusterd.model.configuration.NoQuorumPolicy STOP FREEZE IGNORE DEMOTE FENCE
clusterd.model.configuration.NodeKind MEMBER REMOTE
clusterd.model.configuration.NodeSettings name attributes standby maintenance kind
    number score utilization rules
clusterd.model.configuration.OperationDefaults meta rules
clusterd.model.configuration.PlacementStrategy DEFAULT UTILIZATION MINIMAL BALANCED
clusterd.model.configuration.Properties no_quorum_policy symmetric maintenance
    start_failure_is_fatal stop_all batch_limit node_action_limit recheck_interval
    fencing fencing_action fencing_timeout watchdog concurrent_fencing startup_fencing
    fence_remote_without_quorum priority_fencing_delay node_pending_timeout
    placement_strategy health_strategy health_red health_yellow health_green health_base
    shutdown_lock shutdown_lock_limit stop_removed cancel_removed startup_probes advice
    tolerant extra rules
clusterd.model.configuration.Tag name members
clusterd.model.constraint.Colocation name resource with_resource score role with_role
    node_attribute influence
clusterd.model.constraint.Discovery ALWAYS NEVER EXCLUSIVE
clusterd.model.constraint.Location name resource node score role discovery
clusterd.model.constraint.LossPolicy STOP DEMOTE FREEZE FENCE
clusterd.model.constraint.Order name first then first_action then_action kind
    symmetrical require_all
clusterd.model.constraint.OrderKind MANDATORY OPTIONAL SERIALIZE
clusterd.model.constraint.ResourceSet members name sequential require_all symmetrical
    action role score kind ordering
clusterd.model.constraint.RuledLocation name resource pattern sets node when score
    score_attribute role discovery
clusterd.model.constraint.SetColocation name sets score node_attribute influence
clusterd.model.constraint.SetOrder name sets kind symmetrical
clusterd.model.constraint.Ticket name ticket resource sets role loss_policy
clusterd.model.membership.Member name raft_id address session state evicted_at cleared
    boot since_wall reason proof version has_filter watchdog is_witness has_vote
clusterd.model.membership.MemberState PENDING ONLINE LOST OFFLINE
clusterd.model.membership.Proof LEASE RELEASED FENCED CONFIRMED
clusterd.model.reason.NodeScore node total parts
clusterd.model.reason.Placement instance current node scores reasons
clusterd.model.reason.Reason text rule source
clusterd.model.reason.ScorePart what score source rule
clusterd.model.resource.Bundle name engine image child place replicas replicas_per_host
    promoted_maximum container network ports storage meta params rules
clusterd.model.resource.Clone name child meta maximum maximum_per_node interleave
    ordered notify minimum globally_unique promotable promoted_maximum
    promoted_maximum_per_node params rules copies
clusterd.model.resource.Group name members meta ordered collocated params rules
clusterd.model.resource.Meta target_role is_managed maintenance priority stickiness
    migration_threshold failure_timeout critical on_doubt release events requires
    multiple_active allow_migrate remote_node extra
clusterd.model.resource.MultipleActive STOP_START STOP_ONLY BLOCK STOP_UNEXPECTED
clusterd.model.resource.OnDoubt STOP KEEP FREEZE
clusterd.model.resource.OnFail RESTART IGNORE BLOCK STOP FENCE STANDBY DEMOTE
    RESTART_CONTAINER BAN
clusterd.model.resource.OperationSpec name interval timeout on_fail role enabled
    start_delay params meta rules
clusterd.model.resource.Primitive name agent params operations meta utilization rules
    reloadable unique
clusterd.model.resource.Release KERNEL PROCESS FENCE
clusterd.model.resource.Requires NOTHING QUORUM FENCING UNFENCING
clusterd.model.resource.Role STOPPED STARTED UNPROMOTED PROMOTED
clusterd.model.resource.Ruled when params meta utilization attributes
clusterd.model.result.ExitCode SUCCESS GENERIC_ERROR BAD_ARGUMENTS UNIMPLEMENTED
    NO_PERMISSION NOT_INSTALLED NOT_CONFIGURED NOT_RUNNING PROMOTED PROMOTED_FAILED
    DEGRADED PROMOTED_DEGRADED
clusterd.model.result.FailCount node instance count last_wall
clusterd.model.result.OperationResult operation_id node instance operation interval
    outcome code expected reason output finished_wall duration digest peer
clusterd.model.result.Outcome PENDING DONE TIMEOUT CANCELLED ERROR LOST
clusterd.model.status.Hold kind node resource author message since_wall until_wall
    until_reboot
clusterd.model.status.HoldKind STANDBY MAINTENANCE BAN PIN WAIT
clusterd.model.status.Move resource node source is_promotion author message since_wall
clusterd.model.status.NodeHistory node instance last last_start started failure
    last_failure monitors recurring pending
clusterd.model.status.Operation operation_id node session instance operation interval
    timeout start_delay expected agent params meta exclusive release watch digest
    transition
clusterd.model.status.Status history fail_counts holds moves attributes
clusterd.model.transition.Action number kind node instance operation after reasons
clusterd.model.transition.ActionKind PROBE START STOP PROMOTE DEMOTE NOTIFY MIGRATE_TO
    MIGRATE_FROM RELOAD MONITOR CANCEL FENCE FORGET
clusterd.model.transition.Summary verb subject source target reasons
clusterd.model.transition.Transition index actions placements summary recheck_wall
clusterd.model.transition.Verb START STOP RESTART RECOVER MOVE MIGRATE PROMOTE DEMOTE
    RELOAD FENCE BLOCKED
"""
