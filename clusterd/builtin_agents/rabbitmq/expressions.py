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

_QUEUE_HELPERS = """
Replicas = fun(Q) -> try rabbit_queue_type:get_nodes(Q)
    catch error:undef -> maps:get(nodes, amqqueue:get_type_state(Q)) end end,
Homes = fun(Q) -> case amqqueue:get_type(Q) of
    rabbit_classic_queue -> [node(amqqueue:get_pid(Q))];
    rabbit_quorum_queue -> Replicas(Q);
    rabbit_stream_queue -> Replicas(Q);
    _ -> []
end end,
Name = fun(Q) -> {resource, Host, _, Queue} = amqqueue:get_name(Q),
    Text("~ts in ~ts", [Queue, Host]) end,
Describe = fun(Queues) -> [
    #{
        name => Name(Q),
        nodes => Homes(Q),
        is_mirrored => Try(
            fun() -> rabbit_policy:get(<<"ha-mode">>, Q) =/= undefined end, false)
    }
    || Q <- Queues, amqqueue:get_exclusive_owner(Q) =:= none
] end,
Durable = fun() -> case IsKhepri() of
    true -> rabbit_db_queue:get_all_durable();
    false -> ets:tab2list(rabbit_durable_queue)
end end,
"""

HEALTH = (
    _HELPERS
    + _QUEUE_HELPERS
    + """
Alarm = fun
    ({{resource_limit, What, Node}, _}) -> #{resource => What, node => Node};
    ({What, _}) -> #{resource => Text("~0p", [What]), node => node()}
end,
Address = fun
    ({local, _}) -> <<>>;
    (Ip) -> Text("~s", [inet:ntoa(Ip)])
end,
rabbit_json:encode(case rabbit:is_running() of
    false -> #{
        is_running => false,
        is_paused => is_pid(whereis(rabbit_outside_app_process)),
        alarms => [],
        running_nodes => []
    };
    true ->
        Split = Try(fun() -> rabbit_node_monitor:partitions() end, []),
        Stopped = rabbit_vhost_sup_sup:check(),
        Logs = Try(fun() -> [S || S <- [quorum_queues, coordination],
            #{names := #{wal := Wal}} <- [ra_system:fetch(S)],
            whereis(Wal) =:= undefined] end, []),
        IsQuorum = fun(Q) -> amqqueue:get_type(Q) =:= rabbit_quorum_queue end,
        Down = fun(S) -> Try(fun() -> [N || {N, _} <- ra_directory:list_registered(S),
            whereis(N) =:= undefined] end, []) end,
        DownQueues = sets:from_list(Down(quorum_queues)),
        #{
            alarms => lists:map(Alarm, rabbit_alarm:get_alarms()),
            running_nodes => Running(),
            partitions => #{node() => Split},
            members => Members(),
            uses_khepri => IsKhepri(),
            stopped_vhosts => Stopped,
            stopped_logs => Logs,
            stopped_replicas => Try(fun() -> [Name(Q) || not sets:is_empty(DownQueues),
                Q <- rabbit_amqqueue:list(), IsQuorum(Q),
                sets:is_element(element(1, amqqueue:get_pid(Q)), DownQueues),
                lists:member(node(), Homes(Q))] end, []) ++ [
                <<"the stream coordinator">>
                || rabbit_stream_coordinator <- Down(coordination)],
            has_running_queues => not lists:member(quorum_queues, Logs) orelse Try(
                fun() -> not lists:all(IsQuorum, rabbit_amqqueue:list()) end, true),
            has_clients => Stopped =:= [] orelse
                Try(fun() -> rabbit_networking:local_connections() =/= [] end, true)
                orelse Try(fun() ->
                    rabbit_networking:local_non_amqp_connections() =/= [] end, false),
            amqp_listeners => lists:sort([
                [element(3, L), Address(element(5, L)), element(6, L)]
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

SIDE = (
    _HELPERS
    + _QUEUE_HELPERS
    + """
rabbit_json:encode(case rabbit:is_running() of
    false -> #{running => [], members => [], queues => [], pauses_minority => false};
    true -> #{
        running => Running(),
        members => Members(),
        queues => Describe(Durable()),
        pauses_minority => {ok, pause_minority} =:=
            application:get_env(rabbit, cluster_partition_handling)
    }
end)
"""
)
"""The node's `Side`."""

STORED_QUEUES = (
    _HELPERS
    + _QUEUE_HELPERS
    + """
net_kernel:allow([node()]),
[From, To] = [os:getenv(V) || V <- ["CLUSTERD_DATA", "CLUSTERD_COPY"]],
Files = filelib:wildcard("{schema.DAT,*.LOG,rabbit_durable_queue.DC?}", From),
[{ok, _} = file:copy(filename:join(From, F), filename:join(To, F)) || F <- Files],
application:load(mnesia),
application:set_env(mnesia, dir, To),
application:set_env(mnesia, core_dir, To),
ok = mnesia:start(),
yes = mnesia:force_load_table(rabbit_durable_queue),
rabbit_json:encode(Describe(ets:tab2list(rabbit_durable_queue)))
"""
)
"""The durable queues of a stopped node with Mnesia, for a VM with that node's name.

The VM reads a copy and connects to no node, because Mnesia would replace the tables.
"""

_SHRINK_STREAMS = (
    _HELPERS
    + _QUEUE_HELPERS
    + """
rabbit_json:encode(#{removed => length([
    rabbit_stream_coordinator:delete_replica(
        maps:get(name, amqqueue:get_type_state(Q)), Gone)
    || Q <- Durable(), amqqueue:get_type(Q) =:= rabbit_stream_queue,
    lists:member(Gone, Homes(Q)), length(Homes(Q)) > 1
])})
"""
)

_GROW_STREAMS = (
    _HELPERS
    + _QUEUE_HELPERS
    + """
Lacks = fun(Q) -> amqqueue:get_type(Q) =:= rabbit_stream_queue
    andalso not lists:member(node(), Homes(Q))
    andalso (IsForAll orelse length(Homes(Q)) rem 2 =:= 0) end,
Add = fun Again(Q, Attempts) ->
    {resource, Host, _, Stream} = amqqueue:get_name(Q),
    case catch rabbit_stream_queue:add_replica(Host, Stream, node()) of
        ok -> [];
        _ when Attempts > 1 -> timer:sleep(1000), Again(Q, Attempts - 1);
        Error -> [Text("~ts (~0p)", [Name(Q), Error])]
    end
end,
rabbit_json:encode(#{failed => lists:append([Add(Q, 5) || Q <- Durable(), Lacks(Q)])})
"""
)


def shrink_streams(node: str) -> str:
    """Return the expression that removes the replicas of `node` from all streams.

    RabbitMQ 3.10 keeps those of a forgotten node, and restarts them while that node
    boots. Their files make it look used, so it would not join.
    """
    return f"Gone = '{node}',{_SHRINK_STREAMS}"


def grow_streams(*, is_for_all: bool) -> str:
    """Return the expression that adds a local replica to the streams that lack one.

    Unless it `is_for_all`, only streams with an even number of replicas get one.
    """
    return f"IsForAll = {str(is_for_all).lower()},{_GROW_STREAMS}"
