// Program argo_lua judges an object by a script, in the Lua that Argo CD has, with the libraries that it gives to health
// scripts (argo-cd, util/lua). It reads {"script": …, "object": …} and writes what the script returns.
package main

import (
	"encoding/json"
	"fmt"
	"os"

	lua "github.com/yuin/gopher-lua"
)

type question struct {
	Script string `json:"script"`
	Object any    `json:"object"`
}

func main() {
	if err := answer(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func answer() error {
	var asked question
	if err := json.NewDecoder(os.Stdin).Decode(&asked); err != nil {
		return err
	}
	state := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer state.Close()
	for name, open := range map[string]lua.LGFunction{lua.BaseLibName: lua.OpenBase, lua.TabLibName: lua.OpenTable} {
		if err := state.CallByParam(lua.P{Fn: state.NewFunction(open), Protect: true}, lua.LString(name)); err != nil {
			return err
		}
	}
	state.SetGlobal("obj", valueOf(state, asked.Object))
	if err := state.DoString(asked.Script); err != nil {
		return err
	}
	health, ok := state.Get(-1).(*lua.LTable)
	if !ok {
		return fmt.Errorf("it returns no table but %s", state.Get(-1))
	}
	found := map[string]string{}
	health.ForEach(func(name, value lua.LValue) { found[name.String()] = value.String() })
	return json.NewEncoder(os.Stdout).Encode(found)
}

func valueOf(state *lua.LState, decoded any) lua.LValue {
	switch it := decoded.(type) {
	case bool:
		return lua.LBool(it)
	case float64:
		return lua.LNumber(it)
	case string:
		return lua.LString(it)
	case []any:
		list := state.NewTable()
		for _, one := range it {
			list.Append(valueOf(state, one))
		}
		return list
	case map[string]any:
		object := state.NewTable()
		for name, one := range it {
			object.RawSetString(name, valueOf(state, one))
		}
		return object
	default:
		return lua.LNil
	}
}
