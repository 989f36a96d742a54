# The life of an app with a database. With fleet, its data is on the second host.
compose config -q
compose config --services | sort #> db web worker
compose --profile tools config --volumes | sort #> notes rows uploads
compose config --format json | tr -d ' \n' | grep -o '"published":"[0-9]*"' #> "published":"PORT"
compose -f missing.yaml ps #! 1
compose ps -q
compose exec web true #! 1
compose start #! 1
FIRST_PLACE=$DATA_PLACE compose up -d --wait
compose ps --format '{{.Name}} {{.State}} {{.Health}}' #> NAME-db-1 running healthy NAME-web-1 running NAME-worker-1 running
compose ps --format json db | fields Service State ExitCode #> "ExitCode":0 "Service":"db" "State":"running"
compose ps nothing #! 1
compose ls --format json --filter name=$NAME | fields Name Status #> "Name":"NAME" "Status":"running(3)"
compose port web 80 #> 0.0.0.0:PORT
compose port web 81 #! 1
compose images --format json db | fields Repository Tag #> "Repository":"postgres" "Tag":"debian"
compose top db | grep -c checkpointer #> 1
compose stats --no-stream --format '{{.Name}}' web #> NAME-web-1
compose exec -e A=b -w /tmp -u 7 web sh -c 'echo $GREETING $A $PWD $(id -u); exit 3' #> hello b /tmp 7 #! 3
compose exec -T db psql -qc 'CREATE TABLE t AS SELECT md5(i::text) FROM generate_series(1, 50000) i'
compose exec -T db pg_dump postgres | gzip >dump.gz
compose run --rm -T --entrypoint psql db -tAc 'SELECT count(*) FROM t' #> 50000
echo piped | laptop compose run --rm -T -e A=b web sh -c 'cat; echo $A; touch /uploads/once; exit 7' #> piped b #! 7
compose run --rm --no-deps -v /run/$NAME:/out web true 2>err && { [ -z "$DATA_PLACE" ] || grep -q 'on h2, not on this machine' err; }
compose cp dump.gz web:/uploads/
laptop compose cp web:/uploads copy && cmp copy/dump.gz dump.gz
compose cp web:/missing . #! 1
tar -c dump.gz | compose cp - web:/tmp && compose exec web cat /tmp/dump.gz | cmp - dump.gz
compose exec -d web touch /uploads/later
compose kill -s HUP web && eventually reloaded compose logs --no-log-prefix --tail 1 web #> reloaded
compose logs web #> web-1 | ready web-1 | reloaded
compose restart db && eventually 2 starts_of web #> 2
GREETING=hi compose up -d --no-recreate web && variable web GREETING #> hello
GREETING=hi compose up -d web && variable web GREETING #> hi
compose exec web cp /etc/group /tmp/kept && compose restart web && compose exec web ls /tmp/kept #> /tmp/kept
compose stop web db && compose ps --services --status exited #> db web
compose cp web:/tmp/kept . && compose start web && compose ps --services #> db web worker
compose kill worker && compose ps -a --format '{{.State}}' worker #> exited
compose rm -f >/dev/null && compose ps -a --services #> db web
compose stop -t 0 web && compose up -d && compose exec web ls /uploads #> dump.gz later once
compose up -d tool && compose exec tool touch /notes/kept
compose down -v && compose ps --services #> tool
FIRST_PLACE=$DATA_PLACE compose up -d web && compose exec web ls /uploads
compose exec -T db psql -c 'SELECT count(*) FROM t' #! 1
gunzip <dump.gz | laptop compose exec -T db psql -q -v ON_ERROR_STOP=1 >/dev/null
compose --profile tools down && compose ps -aq
compose up -d --wait db tool && compose exec db psql -tAc 'SELECT count(DISTINCT md5) FROM t' #> 50000
(cd / && compose -p $NAME exec tool ls /notes) #> kept
