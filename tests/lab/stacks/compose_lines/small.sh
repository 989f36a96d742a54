# In the foreground, and as a deployer.
CODE=4 deployer compose up --exit-code-from tests >out; code=$?; grep -o 'tests-1 *| tested' out; exit $code #> tests-1 | tested #! 4
deployer compose ps -a --format '{{.Service}} {{.State}}' #> server exited tests exited
CODE=5 deployer compose up -d
eventually 5 deployer compose ps -a --format '{{.ExitCode}}' tests #> 5
deployer compose logs --no-log-prefix --tail 1 tests #> tested
CODE=5 deployer compose up --abort-on-container-exit tests | grep -c tested #> 1 #! 5
deployer compose run --rm --no-deps tests echo once #> once
deployer compose restart server && deployer compose stop && deployer compose ps -q
deployer compose down -t 1 && deployer compose ps -aq
# Without CODE, this would undo what the deployer has sent from another machine.
CODE=5 interrupted_at serving up server #! 130
compose ps -a --format '{{.Service}} {{.State}}' #> server exited
compose down && compose up --no-start && compose ps --services
compose up -d --no-such-flag #! 1
