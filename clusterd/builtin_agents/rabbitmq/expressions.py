"""Erlang expressions that a RabbitMQ node evaluates for the agent.

Each yields JSON, so that it can be sent by RPC or with `rabbitmqctl eval`. They allow
for the functions that RabbitMQ has added and removed since 3.10.
"""

_HELPERS = """
Try = fun(F, Default) -> try F() catch _:_ -> Default end end,
Text = fun(Format, Terms) ->
    unicode:characters_to_binary(io_lib:format(Format, Terms)) end,
IsKhepri = fun() -> Try(
    fun() -> rabbit_khepri:is_enabled() end, code:is_loaded(rabbit_khepri) =/= false
) end,
Members = fun() -> case IsKhepri() of
    true -> rabbit_nodes:list_members();
    false -> mnesia:system_info(db_nodes)
end end,
Running = fun() -> case IsKhepri() of
    true -> [N || N <- Members(), N =:= node() orelse (lists:member(N, nodes())
        andalso rpc:call(N, rabbit, is_running, [], 500) =/= false)];
    false -> mnesia:system_info(running_db_nodes)
end end,
"""
"""RabbitMQ's own list of running nodes would wait for a node that is cut off."""

HEALTH = (
    _HELPERS
    + """
Alarm = fun
    ({{resource_limit, What, Node}, _}) -> #{resource => What, node => Node};
    ({What, _}) -> #{resource => Text("~0p", [What]), node => node()}
end,
Homes = fun(Q) -> case amqqueue:get_type(Q) of
    rabbit_classic_queue -> [node(amqqueue:get_pid(Q))];
    _ -> lists:sort(maps:get(nodes, amqqueue:get_type_state(Q)))
end end,
Placed = fun(Queues, N) ->
    [{amqqueue:get_name(Q), Try(fun() -> Homes(Q) end, [N])} || Q <- Queues] end,
Remote = fun(N) -> Try(fun() ->
    Placed(rpc:call(N, ets, tab2list, [rabbit_durable_queue], 1000), N) end, []) end,
UnknownTo = fun(N) -> [Text("~ts in ~ts", [Queue, Host])
    || {{resource, Host, _, Queue}, Nodes}
        <- Placed(ets:tab2list(rabbit_durable_queue), node()) -- Remote(N),
    lists:member(node(), Nodes)] end,
rabbit_json:encode(case rabbit:is_running() of
    false -> #{
        is_running => false,
        is_paused => is_pid(whereis(rabbit_outside_app_process)),
        alarms => [],
        running_nodes => []
    };
    true ->
        Split = Try(fun() -> rabbit_node_monitor:partitions() end, []),
        Sides = [rpc:call(N, mnesia, system_info, [running_db_nodes], 1000)
            || N <- Split],
        #{
            alarms => lists:map(Alarm, rabbit_alarm:get_alarms()),
            running_nodes => Running(),
            partitions => #{node() => Split},
            other_sides => lists:filter(fun erlang:is_list/1, Sides),
            unshared_queues => lists:usort(lists:flatmap(UnknownTo,
                [N || {N, Side} <- lists:zip(Split, Sides), is_list(Side)])),
            members => Members(),
            uses_khepri => IsKhepri(),
            stopped_vhosts => rabbit_vhost_sup_sup:check(),
            amqp_listeners => lists:sort([
                [element(3, L), Text("~s", [inet:ntoa(element(5, L))]), element(6, L)]
                || L <- rabbit_networking:node_listeners(node()),
                lists:member(element(3, L), [amqp, 'amqp/ssl'])
            ])
        }
end)
"""
)
"""The node's `Health`. The keys extend those of `rabbitmqctl cluster_status`."""

COLUMNS = (
    _HELPERS
    + """
Count = fun(Module, List) -> Try(fun() -> length(Module:List()) end, <<>>) end,
rabbit_json:encode([[version, Text("~s", [rabbit_misc:version()])]] ++
    case {rabbit:is_running(), whereis(rabbit_outside_app_process)} of
        {false, undefined} -> [[broker, stopped]];
        {false, _} -> [[broker, paused]];
        {true, _} -> [
            [broker, running],
            [cluster, Text("~b of ~b", [length(Running()), length(Members())])],
            [partitions, case IsKhepri() of
                true -> khepri;
                false -> Text("~0p",
                    [application:get_env(rabbit, cluster_partition_handling, ignore)])
            end],
            [connections, Count(rabbit_networking, local_connections)],
            [queues, Count(rabbit_amqqueue, list_local_names)]
        ]
    end)
"""
)
"""Pairs of a name and a value. The connections and queues are those of this node."""

_MEMBERSHIP = """
Node = '%s',
Others = Running() -- [Node],
Replicas = fun(Q) -> Try(fun() -> rabbit_queue_type:get_nodes(Q) end,
    Try(fun() -> maps:get(nodes, amqqueue:get_type_state(Q)) end, unknown)) end,
Needs = fun(Q) -> case amqqueue:get_type(Q) of
    rabbit_classic_queue -> node(amqqueue:get_pid(Q)) =:= Node;
    Type when Type =:= rabbit_quorum_queue; Type =:= rabbit_stream_queue ->
        All = Replicas(Q), Left = [N || N <- All, lists:member(N, Others)],
        lists:member(Node, All) andalso 2 * length(Left) =< length(All);
    _ -> false
end end,
Name = fun(Q) -> {resource, Host, _, Queue} = amqqueue:get_name(Q),
    Text("~ts in ~ts", [Queue, Host]) end,
true = rabbit:is_running(),
Durable = case IsKhepri() of
    true -> rabbit_db_queue:get_all_durable();
    false -> ets:tab2list(rabbit_durable_queue)
end,
IsMember = lists:member(Node, Members()),
rabbit_json:encode(#{
    is_member => IsMember,
    queues => [Name(Q) || IsMember, Q <- Durable, Needs(Q)]
})
"""


def membership(node: str) -> str:
    """Return the expression for whether `node` is a member, and which queues need it.

    A durable queue needs it unless a running node has taken the queue over, or a
    majority of its replicas runs elsewhere.
    """
    return _HELPERS + _MEMBERSHIP % node.replace("\\", "\\\\").replace("'", "\\'")
